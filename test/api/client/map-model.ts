import type { ValueOperation } from '../../../api/client/calls/apply-operation.ts'
import type { Ttl } from '../../../api/client/operation-options.ts'
import type { PropertyChanges } from '../../../model/bucket-properties.ts'

/** A call on one key. `ifAny` stands for `ifMatch: '*'`. */
export type KeyCall = { readonly key: string } & (
  | { readonly op: 'get' | 'has' | 'take' }
  | { readonly op: 'increment'; readonly by: number; readonly ttl: Ttl | undefined }
  | { readonly op: 'delete'; readonly ifAny: boolean }
  | { readonly op: 'touch'; readonly ttl: number }
  | { readonly op: 'set' | 'put'; readonly value: unknown; readonly ttl: Ttl | undefined; readonly ifAny: boolean }
  | { readonly op: 'create' | 'update'; readonly value: unknown; readonly ttl: Ttl | undefined }
  | { readonly op: 'apply'; readonly operation: ValueOperation; readonly ttl: Ttl | undefined }
)

export interface Range {
  readonly prefix: string
  readonly from: string | undefined
  readonly to: string | undefined
  readonly limit: number | undefined
}

interface Held {
  readonly value: unknown
  readonly endSeconds: number
  /** An increment has written it, so a sibling hides it. */
  readonly isCounted?: boolean
}

export const hour = 3_600

/** A value with the hour of its expiry. The real time that a test takes does not show in that. */
export const shown = ({ value, endSeconds }: Held) => ({ value, endHour: Math.round(endSeconds / hour) })

/** What the manual says of a bucket with one client, as a Map with a clock. A refusal is its code. */
export class MapModel {
  nowSeconds = 0
  readonly #properties: PropertyChanges
  /** The siblings of each key, newest first. */
  readonly #map = new Map<string, readonly Held[]>()

  constructor(properties: PropertyChanges) {
    this.#properties = properties
  }

  call(call: KeyCall): unknown {
    const held = this.#live(call.key)
    const visible = held.length > 1 ? held.filter(({ isCounted }) => !isCounted) : held
    const [newest] = visible
    const { type, writes, resolver } = this.#properties
    const merges = type !== undefined && type !== 'consistent'
    const write = (value: unknown, ttl: Ttl | undefined, beside: readonly Held[] = []) =>
      void this.#map.set(call.key, [{ value, endSeconds: this.#endOf(ttl, newest) }, ...beside])
    if ('ifAny' in call && call.ifAny) {
      if (merges && call.op !== 'delete') return 'bad_request'
      if (newest === undefined) return 'precondition_failed'
    }
    switch (call.op) {
      case 'get':
        return visible.map(shown)
      case 'take':
        this.#map.delete(call.key)
        return visible.map(shown)
      case 'increment': {
        if (merges || resolver !== undefined) return 'bad_request'
        if (visible.length > 1) return 'too_many_siblings'
        const before = newest === undefined ? 0 : numberOf(newest.value)
        if (before === undefined) return 'bad_request'
        const endSeconds = this.#endOf(Number.isFinite(newest?.endSeconds) ? 'keep' : call.ttl, newest)
        this.#map.set(call.key, [{ value: before + call.by, endSeconds, isCounted: true }])
        return shown({ value: before + call.by, endSeconds })
      }
      case 'has':
        return newest !== undefined
      case 'delete':
        return void this.#map.delete(call.key)
      case 'touch':
        this.#map.set(
          call.key,
          held.map(each => ({ ...each, endSeconds: this.#endOf(call.ttl, newest) }))
        )
        return newest !== undefined
      case 'set':
        return write(call.value, call.ttl)
      case 'put':
        return write(call.value, call.ttl, call.ifAny || (type ?? writes ?? resolver) !== undefined ? [] : held)
      case 'create':
        return newest === undefined ? write(call.value, call.ttl) : 'key_exists'
      case 'update':
        if (merges && newest !== undefined) return 'bad_request'
        write(call.value, call.ttl)
        return { before: newest?.value }
      default: {
        if (!merges) return 'bad_request'
        const value = (type === 'map' ? appliedToMap : applied)(newest?.value, call.operation)
        if (newest !== undefined || call.operation.remove === undefined) write(value, call.ttl)
        return value
      }
    }
  }

  keys({ prefix = '', from = '', to, limit }: Partial<Range>): string[] {
    const isListed = (key: string) => key.startsWith(prefix) && key >= from && (to === undefined || key < to)
    return [...this.#map.keys()]
      .filter(key => isListed(key) && this.#live(key).length > 0)
      .sort()
      .slice(0, limit)
  }

  /** @returns the number of keys that had a value */
  clear(prefix: string): number {
    const keys = this.keys({ prefix })
    for (const key of keys) this.#map.delete(key)
    return keys.length
  }

  #live(key: string): Held[] {
    return (this.#map.get(key) ?? []).filter(({ endSeconds }) => endSeconds > this.nowSeconds)
  }

  #endOf(ttl: Ttl | undefined, newest: Held | undefined): number {
    if (ttl === 'keep' && newest !== undefined) return newest.endSeconds
    return this.nowSeconds + ((typeof ttl === 'number' ? ttl : this.#properties.ttl) || Number.POSITIVE_INFINITY)
  }
}

function numberOf(value: unknown): number | undefined {
  if (!(value instanceof Uint8Array)) return typeof value === 'number' ? value : undefined
  const text = Buffer.from(value).toString('utf8').trim()
  return /^-?(?:\d|[1-9]\d)$/.test(text) ? Number(text) : undefined
}

function applied(before: unknown, { increment, add, remove, set }: ValueOperation): unknown {
  const elements = (before ?? []) as string[]
  if (typeof increment === 'number') return Number(before ?? 0) + increment
  if (Array.isArray(add)) return [...new Set<string>([...elements, ...add])].sort()
  return Array.isArray(remove) ? elements.filter(element => !remove.includes(element)) : set
}

function appliedToMap(before: unknown, operation: ValueOperation): unknown {
  const fields = new Map(Object.entries(before ?? {}))
  for (const [kind, argument] of Object.entries(operation)) {
    if (Array.isArray(argument)) for (const field of argument) fields.delete(field)
    else for (const [field, own] of Object.entries(argument)) fields.set(field, applied(fields.get(field), { [kind]: own }))
  }
  return Object.fromEntries(fields)
}
