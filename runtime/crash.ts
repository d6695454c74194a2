import type { ThreadAddress } from '../bus/bus.ts'

/** Report of an incarnation that ended with an error. Plain values, so that it can be sent between threads and displayed. */
export interface CrashReport {
  /** Wall-clock time, ISO 8601. */
  readonly at: string
  readonly actor: string
  readonly kind: string
  readonly thread: ThreadAddress
  readonly incarnation: number
  readonly error: string
  readonly stack: string
  /** Kind of the message being handled; null in `start` or between messages. */
  readonly message_kind: string | null
  /** The supervisor that restarts it: its own, or a higher one if that gives up. Null if none on its thread does. */
  readonly restarted_by?: string | null
  /** The actor's own summary of its state. */
  readonly summary: Readonly<Record<string, unknown>> | null
}

export function errorOf(thrown: unknown): Error {
  return thrown instanceof Error ? thrown : new Error(`thrown: ${String(thrown)}`)
}

/** `name: message`, followed by the causes. */
export function errorText(error: Error): string {
  let text = `${error.name}: ${error.message}`
  let cause = error.cause
  for (let depth = 0; cause instanceof Error && depth < 4; depth += 1) {
    text += `; because ${cause.name}: ${cause.message}`
    cause = cause.cause
  }
  return text
}

/** A crash as a supervision tree lists it. */
export type CrashShown = Pick<CrashReport, 'at' | 'actor' | 'kind' | 'error' | 'message_kind' | 'restarted_by'>

const shownCharactersMax = 500

export function crashShown({ at, actor, kind, error, message_kind, restarted_by = null }: CrashReport): CrashShown {
  return { at, actor, kind, error: error.slice(0, shownCharactersMax), message_kind, restarted_by }
}
