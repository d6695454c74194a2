import { performance } from '../../bus/real-time.ts'
import { fault } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'
import { pause } from '../../runtime/clock.ts'
import { systemClock } from '../../runtime/system-clock.ts'
import { abortable, checkAbort, signalOf } from './abort.ts'
import { together } from './batch.ts'
import type { KeysOptions } from './bucket-ports.ts'
import { badRequest, errorOf, StoreError } from './errors.ts'
import type { Found } from './found.ts'
import { pagesOf } from './merge-trial.ts'
import { bad, checkNames, flag, timeoutOf, wholeNumber } from './operation-options.ts'
import { copyOfKey, keyIn, type StoreKey } from './store-key.ts'

/** Listing a page takes longer on a large cluster. */
const timeoutMsMin = 10_000

/** Values that `entries` holds at once, unless the caller sets `pageSize`. */
const entriesPerPage = 500
/** A busy host would refuse part of a larger burst, and so fail the loop. */
const readsInFlightMax = 64

const retryPauseMs = 100
/** Failures that may pass. A page is only read, so it is safe to ask for it again. */
const passingCodes: readonly string[] = ['timeout', 'unavailable', 'overloaded', 'quorum_unavailable']
/** Most requests for one page. The pause doubles after each. */
const attemptsMax = 5

type Ask = (name: string, request: Readonly<Record<string, unknown>>, timeoutMs: number) => Promise<unknown>

/** A key with the result of reading it. */
export interface Entry<T, K extends StoreKey = string> extends Found<T> {
  readonly key: K
}

/** @returns a copy, since a listing reads its options only when its loop begins @throws {BadRequest} */
export function checkedListing(options: KeysOptions): KeysOptions {
  checkNames(options, ['prefix', 'from', 'to', 'limit', 'keysAs', 'strict', 'pageSize', 'timeoutMs', 'signal'])
  const { limit, pageSize, keysAs } = options
  if (typeof (options.prefix ?? '') !== 'string') throw bad('prefix', options.prefix, 'a string')
  flag('strict', options.strict)
  signalOf(options)
  if (limit !== undefined) wholeNumber('limit', limit, 0, Number.MAX_SAFE_INTEGER)
  if (pageSize !== undefined) wholeNumber('pageSize', pageSize, 1, limits.listPageMax)
  if (keysAs !== undefined && keysAs !== 'text' && keysAs !== 'bytes') throw bad('keysAs', keysAs, 'text or bytes')
  return { ...options, from: options.from && copyOfKey(options.from), to: options.to && copyOfKey(options.to) }
}

/**
 * Reads the listed keys a page at a time. A listing has values too, but only those of one replica, and without their siblings.
 * @param list lists keys with these options
 */
export async function* listedEntries<T>(
  list: (options: KeysOptions) => AsyncIterable<StoreKey>,
  get: (key: StoreKey) => Promise<Found<T> | undefined>,
  { limit = Number.POSITIVE_INFINITY, keysAs = 'text', ...options }: KeysOptions,
  inFlightMax: number
): AsyncGenerator<Entry<T, StoreKey>> {
  if (limit === 0) return
  const pageSize = Math.min(options.pageSize ?? entriesPerPage, limit)
  let left = limit
  for await (const keys of pagesOf(list({ ...options, pageSize, keysAs: keysAs === 'bytes' ? keysAs : undefined }), pageSize)) {
    // A key that cannot be read fails the loop only when its turn comes.
    const reads = await together(keys, Math.min(inFlightMax, readsInFlightMax), key => Promise.allSettled([get(key)]))
    for (const [index, [read]] of reads.entries()) {
      checkAbort(options.signal)
      if (read.status === 'rejected') throw read.reason
      // The key was deleted or has expired since the listed replica last heard of it.
      if (read.value === undefined) continue
      yield { key: keyAs(keysAs, keys[index]!), ...read.value }
      if (--left === 0) return
    }
  }
}

/** Lists the keys of a bucket, page by page. @param timeoutMs the client's timeout, used unless the options set one */
export async function* listedKeys(admin: Ask, bucket: string, options: KeysOptions, timeoutMs: number): AsyncGenerator<StoreKey> {
  const { prefix = '', from, to, strict = true, pageSize = limits.listPageMax, timeoutMs: givenMs, keysAs, signal } = options
  let left = options.limit ?? Number.POSITIVE_INFINITY
  const waitMs = timeoutOf(givenMs, Math.max(timeoutMs, timeoutMsMin))
  const range = { ...boundOf(bucket, 'from', from), ...boundOf(bucket, 'to', to) }
  const request = { bucket, limit: Math.min(pageSize, left), strict, ...range, ...(prefix === '' ? {} : { prefix }) }
  for (let cursor = ''; left > 0; ) {
    const answer = await pageOf(admin, cursor === '' ? request : { ...request, cursor }, waitMs, signal)
    const page = answer as { keys?: unknown; cursor?: unknown } | undefined
    if (!Array.isArray(page?.keys))
      throw errorOf(fault('internal', 'the cluster did not return a page of keys: check that it runs a compatible version'))
    for (const entry of page.keys) {
      checkAbort(signal)
      yield keyAs(keysAs, keyOfEntry(entry))
      if (--left === 0) return
    }
    if (typeof page.cursor !== 'string' || page.cursor === '') return
    cursor = page.cursor
  }
}

/** Asks for one page, and again if that fails while there is time left. @throws {StoreError} */
async function pageOf(
  admin: Ask,
  request: Readonly<Record<string, unknown>>,
  timeoutMs: number,
  signal?: AbortSignal
): Promise<unknown> {
  const untilMs = performance.now() + timeoutMs
  for (let attempt = 1; ; attempt++) {
    const leftMs = Math.max(1, Math.round(untilMs - performance.now()))
    try {
      return await abortable({ signal }, () => admin('keys', { ...request, timeout_ms: leftMs }, leftMs))
    } catch (error) {
      const pauseMs = retryPauseMs * 2 ** (attempt - 1)
      const mayPass = error instanceof StoreError && passingCodes.includes(error.code)
      if (!mayPass || attempt === attemptsMax || performance.now() + 2 * pauseMs >= untilMs) throw error
      await pause(systemClock, pauseMs, signal)
    }
  }
}

/** @throws {StoreError} the bound is not a valid key */
function boundOf(bucket: string, name: 'from' | 'to', key: StoreKey | undefined): Readonly<Record<string, string>> {
  if (key === undefined) return {}
  keyIn(bucket, key)
  return typeof key === 'string' ? { [name]: key } : { [`${name}_base64`]: Buffer.from(key).toString('base64') }
}

function keyOfEntry(entry: unknown): StoreKey {
  if (typeof entry === 'string') return entry
  const { key, key_base64: encoded } = (entry ?? {}) as { key?: unknown; key_base64?: unknown }
  if (typeof key === 'string') return key
  if (typeof encoded === 'string') return Uint8Array.from(Buffer.from(encoded, 'base64'))
  throw errorOf(fault('internal', 'the listing contains an invalid key: check that the cluster runs a compatible version'))
}

/** @throws {BadRequest} */
function keyAs(form: KeysOptions['keysAs'], key: StoreKey): StoreKey {
  if (typeof key === 'string') return form === 'bytes' ? new TextEncoder().encode(key) : key
  if (form !== 'text') return key
  throw badRequest(`the key ${Buffer.from(key).toString('hex', 0, 32)} (in hex) is not UTF-8: list with { keysAs: 'bytes' }`)
}
