import type { QuorumOptions } from '../../actors/coordinator/coordinator-protocol.ts'
import { limits } from '../../model/limits.ts'
import type { ConsistencyLevel } from '../../model/quorum.ts'
import { parseTraceparent } from '../../runtime/trace-context.ts'
import type { Durability } from '../../storage/record-store.ts'
import { badRequest } from './errors.ts'

interface CommonOptions {
  /** A named level. An explicit number of replicas overrides it. */
  readonly consistency?: ConsistencyLevel | undefined
  /** Whether fallbacks may stand in for primaries; default true. */
  readonly sloppy?: boolean | undefined
  /** Whether the result includes which hosts acknowledged; default false. */
  readonly receipt?: boolean | undefined
  /** Default: the client's `timeoutMs`. */
  readonly timeoutMs?: number | undefined
  /** W3C trace context of the caller's span: `00-TRACE-SPAN-FLAGS`. The hosts' spans become its children. */
  readonly traceparent?: string | undefined
}

export interface ReadOptions extends CommonOptions {
  /** Replicas that must answer; default: the bucket's own. */
  readonly r?: number | undefined
  /** How many of them must be primaries. */
  readonly pr?: number | undefined
}

export interface WriteOptions extends CommonOptions {
  /** Replicas that must acknowledge; default: the bucket's own. */
  readonly w?: number | undefined
  /** How many of them must be primaries. */
  readonly pw?: number | undefined
  /** How many of them must have flushed the write to disk. */
  readonly dw?: number | undefined
  /** What a replica must do before it acknowledges; default: the bucket's own. */
  readonly durability?: Durability | undefined
  /**
   * Context from the last read of the key. The write replaces what that read returned. Without it, the write is concurrent with
   * existing values. In a consistent bucket, the write is refused if the key has changed since.
   */
  readonly context?: string | undefined
  /** The `etag` of the last read or write. If the value has changed since, the write is refused with `PreconditionFailed`. */
  readonly ifMatch?: string | undefined
}

export interface PutOptions extends WriteOptions {
  /** Write only if the key has no value, otherwise fail with `KeyExists`. */
  readonly create?: boolean | undefined
  /** Seconds to live; default: the bucket's own. */
  readonly ttl?: number | undefined
}

export interface PutBytesOptions extends PutOptions {
  /** Default: `application/octet-stream`. */
  readonly contentType?: string | undefined
}

const common = ['consistency', 'sloppy', 'receipt', 'timeoutMs', 'traceparent'] as const
const writing = [...common, 'w', 'pw', 'dw', 'durability'] as const
const replacing = [...writing, 'context', 'ifMatch'] as const
const putting = [...replacing, 'create', 'ttl'] as const

export const optionNames = Object.freeze({
  get: [...common, 'r', 'pr'],
  put: putting,
  putBytes: [...putting, 'contentType'],
  apply: [...writing, 'ttl'],
  delete: replacing
} as const)

const levels: readonly ConsistencyLevel[] = ['one', 'quorum', 'all', 'local_quorum', 'each_quorum']
const durabilities: readonly Durability[] = ['flushed', 'committed']
const etagPattern = /^(?:"([0-9a-f]{1,14})"|([0-9a-f]{1,14})|(\*))$/
const none: QuorumOptions = Object.freeze({})

/** Checks the options and converts them. @throws {BadRequest} names the option, its value and what was expected */
export function readQuorum(options: ReadOptions | undefined): QuorumOptions {
  if (options === undefined) return none
  if (!setsQuorum(options, optionNames.get)) return none
  return {
    ...commonOf(options),
    replicas: replicasOf('r', options.r, 1),
    primaries: replicasOf('pr', options.pr, 0)
  }
}

/** @throws {BadRequest} */
export function writeQuorum(options: WriteOptions | undefined, names: readonly string[]): QuorumOptions {
  if (options === undefined) return none
  if (!setsQuorum(options, names)) return none
  return {
    ...commonOf(options),
    replicas: replicasOf('w', options.w, 1),
    primaries: replicasOf('pw', options.pw, 0),
    durable: replicasOf('dw', options.dw, 0),
    durability: oneOf('durability', options.durability, durabilities)
  }
}

/** @throws {BadRequest} */
export function timeoutOf(timeoutMs: number | undefined, defaultMs: number): number {
  return timeoutMs === undefined ? defaultMs : wholeNumber('timeoutMs', timeoutMs, 1, limits.requestTimeoutMsMax)
}

/** @throws {BadRequest} */
export function traceparentOf(options: CommonOptions | undefined): string | undefined {
  const traceparent = options?.traceparent
  if (traceparent === undefined) return undefined
  if (typeof traceparent !== 'string' || parseTraceparent(traceparent) === undefined)
    throw bad('traceparent', traceparent, 'a W3C trace context, 00-TRACE-SPAN-FLAGS')
  return traceparent
}

/** @returns seconds; 0 if the bucket decides. @throws {BadRequest} */
export function ttlOf(ttl: number | undefined): number {
  if (ttl === undefined) return 0
  return wholeNumber('ttl', ttl, 0, limits.ttlSecondsMax) || limits.ttlSecondsMax
}

/** @returns the digest, or '' if there is none. @throws {BadRequest} */
export function ifMatchOf(ifMatch: string | undefined): string {
  if (ifMatch === undefined) return ''
  const found = typeof ifMatch === 'string' ? etagPattern.exec(ifMatch) : null
  const digest = found?.[1] ?? found?.[2] ?? found?.[3]
  if (digest === undefined) throw bad('ifMatch', ifMatch, 'the etag of a read or write of this key, or * for any value')
  return digest
}

/** @throws {BadRequest} */
export function wholeNumber(name: string, value: unknown, min: number, max: number): number {
  if (typeof value !== 'number' || !Number.isInteger(value) || value < min || value > max)
    throw bad(name, value, `a whole number from ${min} to ${max}`)
  return value
}

/** Options that do not affect the quorum. Most requests set only these, and so share the empty `QuorumOptions`. */
const nonQuorumNames: readonly string[] = ['context', 'timeoutMs', 'traceparent', 'ifMatch', 'create', 'ttl', 'contentType']

/** @throws {BadRequest} names the first unknown option */
function setsQuorum(options: object, names: readonly string[]): boolean {
  checkNames(options, names)
  for (const name in options) if (!nonQuorumNames.includes(name)) return true
  return false
}

/** @throws {BadRequest} names the first unknown option */
export function checkNames(options: object, names: readonly string[]): void {
  if (typeof options !== 'object' || options === null)
    throw badRequest(`options are an object, not ${JSON.stringify(options)?.slice(0, 40)}`)
  for (const name in options) {
    if (!names.includes(name))
      throw badRequest(`the option ${JSON.stringify(name.slice(0, 64))} is unknown here: there are ${names.join(', ')}`)
  }
}

/** @throws {BadRequest} */
export function flag(name: string, value: unknown): boolean | undefined {
  if (value !== undefined && typeof value !== 'boolean') throw bad(name, value, 'true, false')
  return value
}

export function bad(name: string, value: unknown, allowed: string) {
  return badRequest(`${name} is ${shown(value)}: expected ${allowed}`)
}

function commonOf(options: CommonOptions) {
  return {
    level: oneOf('consistency', options.consistency, levels),
    sloppy: flag('sloppy', options.sloppy),
    receipt: flag('receipt', options.receipt)
  }
}

/** The coordinator checks whether the number exceeds the bucket's n, because it knows the bucket. */
function replicasOf(name: string, value: number | undefined, least: number): number | undefined {
  return value === undefined ? undefined : wholeNumber(name, value, least, limits.replicasMax)
}

function oneOf<T extends string>(name: string, value: T | undefined, allowed: readonly T[]): T | undefined {
  if (value !== undefined && !allowed.includes(value)) throw bad(name, value, allowed.join(', '))
  return value
}

function shown(value: unknown): string {
  try {
    return (JSON.stringify(value) ?? String(value)).slice(0, 80)
  } catch {
    return typeof value
  }
}
