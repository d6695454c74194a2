import { wait } from '../real-time.ts'

/** Time until all servers know about a new subscription. */
const knownMs = 250
/** Time for a replaced server to deliver its remaining messages. */
const lingerMs = 500

export function propagation(): Promise<void> {
  return wait(knownMs)
}

export function lingering(): Promise<void> {
  return wait(lingerMs)
}
