import { type Fault, fault } from '../../model/fault.ts'
import { badParameter } from '../request-options.ts'

/** A host cannot see a cut or a proxy that holds a request up. So a caller may say when it stops waiting, by the wall clock. */
export const deadlineHeader = 'carillon-deadline'

export const timedOutAtDoor = Object.freeze(
  fault('timeout', 'the request timed out before this host could start it: retry it', { outcome: 'refused' })
)

/** @returns milliseconds since 1970 */
export function deadlineOf(text: string): number | Fault {
  return /^\d{1,15}$/.test(text)
    ? Number(text)
    : badParameter('the header Carillon-Deadline', text, 'a whole number of milliseconds since 1970')
}

/** @returns the milliseconds that are left; a fault if there are none */
export function msUntil(deadlineWallMs: number, wallMs: number): number | Fault {
  if (wallMs < deadlineWallMs) return Math.ceil(deadlineWallMs - wallMs)
  const detail = `Carillon-Deadline is ${deadlineWallMs}, but the host's clock is already at ${Math.floor(wallMs)} milliseconds since 1970: retry with a later deadline`
  return fault('timeout', detail, { outcome: 'refused' })
}
