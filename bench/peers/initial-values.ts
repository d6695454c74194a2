import { setTimeout as wait } from 'node:timers/promises'
import { loadClock } from './load.ts'
import type { SkippedPeer, Target } from './target.ts'

const inFlightMax = 256
const progressEveryMs = 10_000
const attemptsMax = 10
const retryPauseMs = 50

/** What to store before the first measurement. */
export interface InitialValues {
  readonly keys: readonly string[]
  readonly value: () => Uint8Array
  readonly onProgress: (line: string) => void
  readonly stopped: () => boolean
}

/**
 * Store a value under each key, in one system after the other.
 * @returns the systems that have all values, and the peers that refused them
 * @throws {Error} the first system, which is this store, refused them
 */
export async function storeInitialValues(
  targets: readonly Target[],
  initial: InitialValues
): Promise<{ readonly ready: readonly Target[]; readonly skipped: readonly SkippedPeer[] }> {
  const ready: Target[] = []
  const skipped: SkippedPeer[] = []
  for (const [index, target] of targets.entries()) {
    if (initial.stopped()) break
    try {
      if (target.prepare !== undefined) {
        const onProgress = (line: string): void => initial.onProgress(`${target.name}: ${line}`)
        onProgress(`storing ${initial.keys.length} keys`)
        await storeAll(target.prepare, { ...initial, onProgress })
      }
      ready.push(target)
    } catch (error) {
      if (index === 0) throw error
      const reason = `it refused the initial values: ${error instanceof Error ? error.message : String(error)}`
      skipped.push({ peer: target.name, reason, is_failure: true })
      initial.onProgress(`${target.name} is skipped: ${reason}`)
    }
  }
  return { ready, skipped }
}

/** A busy store may refuse some values. Those are retried, with a longer pause each time. @throws the last error of a key */
async function storeAll(
  store: NonNullable<Target['prepare']>,
  { keys, value, onProgress, stopped }: InitialValues
): Promise<void> {
  const storeOne = async (key: string) => {
    for (let attempt = 1; ; attempt += 1) {
      try {
        return await store(key, value())
      } catch (error) {
        if (attempt === attemptsMax || stopped()) throw error
        await wait(attempt * retryPauseMs)
      }
    }
  }
  let next = 0
  let reportedMs = loadClock.now()
  const worker = async () => {
    for (let index = next++; index < keys.length && !stopped(); index = next++) {
      await storeOne(keys[index]!)
      if (loadClock.now() - reportedMs < progressEveryMs) continue
      reportedMs = loadClock.now()
      onProgress(`${index + 1} of ${keys.length} keys stored`)
    }
  }
  await Promise.all(Array.from({ length: Math.min(inFlightMax, keys.length) }, worker))
}
