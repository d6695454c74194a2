import type { ThreadAddress } from '../../bus/bus.ts'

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
  return thrown instanceof Error ? thrown : new Error(`thrown: ${String(thrown)}`, { cause: thrown })
}

const causesMax = 4

/** `name: message`, followed by the causes. */
export function errorText(error: Error): string {
  let text = `${error.name}: ${error.message}`
  let cause = error.cause
  for (let depth = 0; cause instanceof Error && depth < causesMax; depth += 1) {
    text += `; because ${cause.name}: ${cause.message}`
    cause = cause.cause
  }
  return text
}

/** An error as plain values, which any bus can carry. */
export interface ErrorCopy {
  readonly name: string
  readonly message: string
  readonly stack: string
  readonly code?: string | number
  readonly cause?: ErrorCopy
}

const copiedCharactersMax = 8_000

export function copyOfError(error: Error & { readonly code?: unknown }, depth = 0): ErrorCopy {
  const { name, message, stack = '', code, cause } = error
  const cut = (text: unknown): string => String(text).slice(0, copiedCharactersMax)
  return {
    name: cut(name),
    message: cut(message),
    stack: cut(stack),
    ...((typeof code === 'string' || typeof code === 'number') && { code }),
    ...(cause instanceof Error && depth < causesMax && { cause: copyOfError(cause, depth + 1) })
  }
}

export function errorFromCopy({ message, cause, ...members }: ErrorCopy): Error {
  return Object.assign(new Error(message, cause && { cause: errorFromCopy(cause) }), members)
}

/** A crash as a supervision tree lists it. */
export type CrashShown = Pick<CrashReport, 'at' | 'actor' | 'kind' | 'error' | 'message_kind' | 'restarted_by'>

const shownCharactersMax = 500

export function crashShown({ at, actor, kind, error, message_kind, restarted_by = null }: CrashReport): CrashShown {
  return { at, actor, kind, error: error.slice(0, shownCharactersMax), message_kind, restarted_by }
}

/** An actor that keeps crashing. */
export interface CrashLoop {
  /** `THREAD.NAME` */
  readonly actor: string
  /** The first line of its latest error. */
  readonly error: string
}

/** An actor keeps crashing if it has crashed this often within `loopMs`. */
const loopCrashesMin = 3
const loopMs = 120_000
const loopErrorCharactersMax = 120
/** Most actors of a thread whose crashes are counted, and most that are named. Those that crashed last are preferred. */
const countedActorsMax = 4_096
const namedActorsMax = 8

/** Counts the crashes of each actor of a thread, so that those of one do not hide those of another. */
export class CrashLoops {
  readonly #actors = new Map<string, { readonly error: string; readonly timesMs: readonly number[] }>()

  add({ actor, at, error }: Pick<CrashShown, 'actor' | 'at' | 'error'>): void {
    const timesMs = [...(this.#actors.get(actor)?.timesMs ?? []), Date.parse(at)].slice(-loopCrashesMin)
    this.#actors.delete(actor)
    this.#actors.set(actor, { error: error.split('\n', 1)[0]!.slice(0, loopErrorCharactersMax), timesMs })
    if (this.#actors.size > countedActorsMax) this.#actors.delete(this.#actors.keys().next().value!)
  }

  /** The actors that keep crashing, by name. */
  list(thread: string, wallMs: number): CrashLoop[] {
    return [...this.#actors]
      .filter(([, { timesMs }]) => timesMs.filter(atMs => Math.abs(wallMs - atMs) < loopMs).length === loopCrashesMin)
      .slice(-namedActorsMax)
      .sort(([one], [other]) => (one < other ? -1 : 1))
      .map(([name, { error }]) => ({ actor: `${thread}.${name}`, error }))
  }
}
