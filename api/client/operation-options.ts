import type { QuorumOptions } from '../../actors/coordinator/coordinator-protocol.ts'
import {
  expectedOf,
  fits,
  type NamedOptions,
  noOptions,
  optionsBySide,
  optionsFrom,
  type OptionType,
  type Side,
  timeoutOption,
  ttlOption,
  ttlSecondsFrom
} from '../../actors/coordinator/option-table.ts'
import { parseTraceparent } from '../../runtime/tracing/trace-context.ts'
import type { CallOptions } from '../requests/abort.ts'
import type { ReadOrder } from './calls/key-line.ts'
import { badRequest } from '../requests/errors.ts'
import { ttlIn, unixTimeHint } from '../../model/unix-time.ts'
import { checkSeconds } from './duration-warnings.ts'

interface CommonOptions extends CallOptions {
  /** W3C trace context of the caller's span: `00-TRACE-SPAN-FLAGS`. The hosts' spans become its children. */
  readonly traceparent?: string | undefined
}

/** For the quorum, a number of replicas overrides a named level, and the defaults are the bucket's: see docs/consistency.md. */
export interface ReadOptions extends CommonOptions, NamedOptions<'read'> {
  /**
   * With false, the read neither waits for this client's other calls on the key nor holds them up. It is only sure to see the
   * writes that have completed. Default true.
   */
  readonly ordered?: boolean | undefined
}

/** For the quorum and the durability, the defaults are the bucket's: see docs/consistency.md. */
export interface WriteOptions extends CommonOptions, NamedOptions<'write'> {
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
  /** Default: the bucket's own. */
  readonly ttl?: Ttl | undefined
}

/** Seconds to live, such as 60 or 0.25. With 0 the value never expires, and with `keep` it expires when the present one would. */
export type Ttl = number | 'keep'

export type SetOptions = Omit<PutOptions, 'context' | 'create'>
export type SetBytesOptions = Omit<PutBytesOptions, 'context' | 'create'>
export type TouchOptions = Omit<WriteOptions, 'context'>

export interface PutBytesOptions extends PutOptions {
  /** Default: `application/octet-stream`. */
  readonly contentType?: string | undefined
}

const namesOn = (side: Side): readonly string[] => [
  ...optionsBySide[side].map(({ name }) => name),
  'timeoutMs',
  'traceparent',
  'signal'
]

const writing = namesOn('write')
const replacing = [...writing, 'context', 'ifMatch'] as const
const putting = [...replacing, 'create', 'ttl'] as const

export const optionNames = Object.freeze({
  get: [...namesOn('read'), 'ordered'],
  put: putting,
  putBytes: [...putting, 'contentType'],
  set: [...writing, 'ifMatch', 'ttl'],
  setBytes: [...writing, 'ifMatch', 'ttl', 'contentType'],
  touch: [...writing, 'ifMatch'],
  apply: [...writing, 'ttl'],
  increment: [...writing, 'by', 'ttl'],
  take: writing,
  delete: replacing
} as const)

const etagPattern = /^(?:"([0-9a-f]{1,14})"|([0-9a-f]{1,14})|(\*))$/

/** Checks the options and converts them. @throws {BadRequest} names the option, its value and what was expected */
export function readQuorum(options: ReadOptions | undefined): QuorumOptions {
  if (options === undefined) return noOptions
  const quorum = quorumOf('read', options, optionNames.get)
  if (readOrderOf(options) !== 'yielding') flag('ordered', options.ordered)
  return quorum
}

/** For the gets of adapters, whose frameworks alternate reads and writes of a popular key. */
export const yieldingRead = Object.freeze({ ordered: 'yielding' satisfies ReadOrder }) as unknown as ReadOptions

export function readOrderOf(options: ReadOptions | undefined): ReadOrder {
  return options?.ordered ?? true
}

/** @throws {BadRequest} */
export function writeQuorum(options: WriteOptions | undefined, names: readonly string[]): QuorumOptions {
  return options === undefined ? noOptions : quorumOf('write', options, names)
}

const quorumNames: ReadonlySet<string> = new Set([...optionsBySide.read, ...optionsBySide.write].map(({ name }) => name))

function quorumOf(side: Side, options: object, names: readonly string[]): QuorumOptions {
  checkNames(options, names)
  for (const given in options) {
    if (quorumNames.has(given))
      return optionsFrom(side, ({ name, type }) => checked(name, (options as Record<string, unknown>)[name], type))
  }
  return noOptions
}

function checked<T>(name: string, value: T, type: OptionType): T {
  if (value !== undefined && !fits(type, value)) throw bad(name, value, expectedOf(type))
  return value
}

/** @throws {BadRequest} */
export function timeoutOf(timeoutMs: number | undefined, defaultMs: number): number {
  return checked('timeoutMs', timeoutMs, timeoutOption.type) ?? defaultMs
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
export function ttlOf(ttl: Ttl | undefined, bucket: string): number {
  const seconds = ttl === undefined ? 0 : ttlSecondsFrom(ttl)
  if (seconds === undefined) throw bad('ttl', ttl, ttlOption.expected + unixTimeHint(ttl))
  checkSeconds(ttl, ttlIn, bucket)
  return seconds
}

/** @returns the digest, or '' if there is none. @throws {BadRequest} */
export function ifMatchOf(ifMatch: string | undefined, name = 'ifMatch'): string {
  if (ifMatch === undefined) return ''
  const found = typeof ifMatch === 'string' ? etagPattern.exec(ifMatch) : null
  const digest = found?.[1] ?? found?.[2] ?? found?.[3]
  if (digest === undefined) throw bad(name, ifMatch, 'the etag of a read or write of this key, or * for any value')
  return digest
}

/** @throws {BadRequest} */
export function wholeNumber(name: string, value: unknown, min: number, max: number): number {
  if (typeof value !== 'number' || !Number.isInteger(value) || value < min || value > max)
    throw bad(name, value, `a whole number from ${min} to ${max}`)
  return value
}

/** @throws {BadRequest} names the first unknown option */
export function checkNames(options: object, names: readonly string[]): void {
  if (typeof options !== 'object' || options === null)
    throw badRequest(`options must be an object, not ${JSON.stringify(options)?.slice(0, 40)}`)
  for (const name in options) {
    if (!names.includes(name))
      throw badRequest(`the option ${JSON.stringify(name.slice(0, 64))} is unknown here: expected one of ${names.join(', ')}`)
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

function shown(value: unknown): string {
  if (typeof value === 'number') return String(value)
  try {
    return (JSON.stringify(value) ?? String(value)).slice(0, 80)
  } catch {
    return typeof value
  }
}
