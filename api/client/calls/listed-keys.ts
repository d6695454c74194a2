import { isUtf8 } from 'node:buffer'
import type { Got } from '../../../actors/coordinator/coordinator-protocol.ts'
import { hostsOfAll } from '../../../actors/ring/ring-view.ts'
import { decodeParcel, type ParcelPair } from '../../../actors/vnode/moves/parcel.ts'
import { backoffMs } from '../../../model/backoff.ts'
import { fault } from '../../../model/fault.ts'
import { type Key, keyBytesOf } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { wireOfAll, wireOfGroupsAndRanges, wireOfRounds } from '../../../model/wire-version.ts'
import type { AdminReply } from '../../../ops/operations.ts'
import { pause } from '../../../runtime/time/clock.ts'
import { boundAfter } from '../../listing/cursor.ts'
import { checkDirection, listingLevels } from '../../listing/listing-query.ts'
import { abortable, checkAbort, signalOf } from '../../requests/abort.ts'
import { together } from './batch.ts'
import type { BucketPorts, KeysOptions } from '../bucket-ports.ts'
import { badRequest, errorOf, isTemporaryError, RateLimited, StoreError } from '../../requests/errors.ts'
import { type Found, type Reading, readingOf } from '../values/found.ts'
import { bad, checkNames, flag, type ReadOptions, timeoutOf, wholeNumber } from '../operation-options.ts'
import { overloadPauseMs } from '../../requests/retry-policy.ts'
import { copyOfKey, keyIn, type StoreKey } from '../values/store-key.ts'

/** Listing a page takes longer on a large cluster. */
const timeoutMsMin = 10_000

/** A busy host would refuse part of a larger burst, and so fail the loop. */
const readsInFlightMax = 64

/** If the loop took a page within this time, one page is read ahead. A slower loop would get old values. */
const quickPageMsMax = 100

const retryPauseMs = 100
/** Most requests for one page; the pause doubles after each. Refusals for overload do not count, and are retried until the timeout. */
const attemptsMax = 5

const optionNames = [
  'prefix',
  'from',
  'to',
  'reverse',
  'consistency',
  'limit',
  'keysAs',
  'strict',
  'pageSize',
  'timeoutMs',
  'signal'
]
const nothing = new Uint8Array(0)

type ListingPorts = Pick<BucketPorts, 'pages' | 'timeoutMs' | 'random'> & { readonly core: Pick<BucketPorts['core'], 'view'> }
/** A local page has `listed` instead of `keys` or `records`. */
type Page = Partial<AdminReply<'keys'>> & { readonly listed?: readonly ParcelPair[] }

/** How a bucket reads the values of a listing. */
export interface EntryReader<T> {
  get(key: StoreKey, options: ReadOptions): Promise<Found<T> | undefined>
  /** Whether a record that came with its key can take the place of a get. */
  takes(reading: Reading): boolean
  found(key: Key, got: Got, reading: Reading): Found<T> | undefined
}

/** A key with the result of reading it. */
export interface Entry<T, K extends StoreKey = string> extends Found<T> {
  readonly key: K
}

/** One page of a listing. It may be short, or even empty, although more keys follow. */
export interface EntryPage<T> {
  readonly entries: readonly Entry<T, StoreKey>[]
  /** The `from` of the rest; undefined at the end of the range. */
  readonly next: Uint8Array | undefined
}

/** @returns a copy, since a listing reads its options only when its loop begins @throws {BadRequest} */
export function checkedListing(options: KeysOptions): KeysOptions {
  checkNames(options, optionNames)
  const { limit, pageSize, keysAs, consistency = 'one' } = options
  if (typeof (options.prefix ?? '') !== 'string') throw bad('prefix', options.prefix, 'a string')
  flag('strict', options.strict)
  flag('reverse', options.reverse)
  if (!listingLevels.includes(consistency)) throw bad('consistency', consistency, listingLevels.join(' or '))
  if (consistency === 'quorum' && options.strict === false)
    throw badRequest(
      'a listing with consistency quorum is always strict: remove { strict: false }, or use another consistency level'
    )
  signalOf(options)
  if (limit !== undefined) wholeNumber('limit', limit, 0, Number.MAX_SAFE_INTEGER)
  if (pageSize !== undefined) wholeNumber('pageSize', pageSize, 1, limits.listPageMax)
  if (keysAs !== undefined && keysAs !== 'text' && keysAs !== 'bytes') throw bad('keysAs', keysAs, 'text or bytes')
  return { ...options, from: options.from && copyOfKey(options.from), to: options.to && copyOfKey(options.to) }
}

/** Lists keys with their values. A page has the records on which enough owners agree, and the other keys are read one by one. */
export async function* listedEntries<T>(
  ports: BucketPorts,
  bucket: string,
  options: KeysOptions,
  reader: EntryReader<T>,
  pages: AsyncIterable<Page> | Iterable<Page> = listedPages(ports, bucket, options, true)
): AsyncGenerator<Entry<T, StoreKey>> {
  const { keysAs = 'text', timeoutMs, signal } = options
  let left = options.limit ?? Number.POSITIVE_INFINITY
  for await (const page of pages) {
    await ports.untilTimeKnown?.(pageTimeoutOf(ports, options), signal)
    const nowMs = ports.wallMs()
    const listed = pairsIn(page, bucket).map(({ key, siblings }) => ({ key, read: readOf(siblings, page, nowMs, reader) }))
    const level = (page.listed ?? page.records) === undefined ? 'quorum' : page.read_level
    const terms: ReadOptions = {
      timeoutMs,
      signal,
      ...(options.consistency === 'quorum' && { consistency: level, sloppy: false })
    }
    const get = (key: Key) => reader.get(storeKeyOf(key), terms)
    const unread = listed.filter(({ read }) => read === undefined)
    const gets = await getTogether(unread, Math.min(ports.inFlightMax, readsInFlightMax), get)
    for (const { key, read } of listed) {
      checkAbort(signal)
      let found: Found<T> | undefined
      if (read !== undefined) found = reader.found(key, read.got, read.reading)
      // A key that cannot be read fails the loop only when its turn comes.
      else if (gets.has(key)) found = resultOf(gets.get(key)!)
      else found = await withRetries(ports, pageTimeoutOf(ports, options), signal, () => get(key))
      // The key was deleted or has expired since the listed replica last heard of it.
      if (found === undefined) continue
      const { value, siblings, context, etag, consistency, receipt } = found
      yield { key: keyAs(keysAs, storeKeyOf(key)), value, siblings, context, etag, consistency, receipt }
      if (--left === 0) return
    }
  }
}

/**
 * The first page of `listedEntries`, in ascending order.
 * @param rounds limits the deleted keys that it skips. Hosts of earlier releases limit only its time
 */
export async function firstEntries<T>(
  ports: BucketPorts,
  bucket: string,
  options: KeysOptions,
  reader: EntryReader<T>,
  rounds: number
): Promise<EntryPage<T>> {
  const page: Page = (await listedPages(ports, bucket, options, true, rounds).next()).value ?? {}
  const entries: Entry<T, StoreKey>[] = []
  for await (const entry of listedEntries(ports, bucket, options, reader, [page])) entries.push(entry)
  return { entries, next: page.cursor ? boundAfter(page.cursor) : undefined }
}

/** Reads keys side by side, until a rate limit refuses one. The result lacks the keys that then have to be read one at a time. */
async function getTogether<R>(
  pairs: readonly { readonly key: Key }[],
  inFlightMax: number,
  get: (key: Key) => Promise<R>
): Promise<ReadonlyMap<Key, PromiseSettledResult<R>>> {
  const outcomes = new Map<Key, PromiseSettledResult<R>>()
  let isLimited = false
  await together(pairs, inFlightMax, async ({ key }) => {
    if (isLimited) return
    const [outcome] = await Promise.allSettled([get(key)])
    if (outcome.status === 'rejected' && outcome.reason instanceof RateLimited) isLimited = true
    else outcomes.set(key, outcome)
  })
  return outcomes
}

function pageTimeoutOf(ports: ListingPorts, { timeoutMs }: KeysOptions): number {
  return timeoutOf(timeoutMs, Math.max(ports.timeoutMs, timeoutMsMin))
}

/** Lists the keys of a bucket, page by page. */
export async function* listedKeys(ports: ListingPorts, bucket: string, options: KeysOptions): AsyncGenerator<StoreKey> {
  let left = options.limit ?? Number.POSITIVE_INFINITY
  for await (const page of listedPages(ports, bucket, options, false))
    for (const key of keysIn(page)) {
      checkAbort(options.signal)
      yield keyAs(options.keysAs, key)
      if (--left === 0) return
    }
}

async function* listedPages(
  ports: ListingPorts,
  bucket: string,
  options: KeysOptions,
  wantsRecords: boolean,
  rounds?: number
): AsyncGenerator<Page> {
  const { prefix = '', from, to, reverse, consistency, strict = true, pageSize = limits.listPageMax, limit = pageSize } = options
  const waitMs = pageTimeoutOf(ports, options)
  const { view } = ports.core
  if (view !== undefined) checkDirection(reverse, view)
  // Any host may get the request, and those of earlier releases refuse members that they do not know.
  const wire = view === undefined ? 0 : wireOfAll(hostsOfAll(view))
  const isUpgraded = wire >= wireOfGroupsAndRanges
  const request = {
    bucket,
    limit: Math.min(pageSize, limit),
    strict,
    ...boundOf(bucket, 'from', from),
    ...boundOf(bucket, 'to', to),
    ...(prefix !== '' && { prefix }),
    ...(reverse === true && { reverse }),
    ...(consistency === 'quorum' && (isUpgraded ? { consistency } : { quorum: true })),
    ...(wantsRecords && isUpgraded && { records: true }),
    ...(rounds !== undefined && wire >= wireOfRounds && { rounds })
  }
  if (limit === 0) return
  const { signal } = options
  const { window, clock } = ports.pages
  const read = (asked: typeof request) => window.run(waitMs, signal, leftMs => pageOf(ports, asked, leftMs, signal))
  let page = await read(request)
  for (let readsAhead = false; typeof page.cursor === 'string' && page.cursor !== ''; ) {
    const next = { cursor: page.cursor, ...request }
    const ahead =
      readsAhead && window.hasRoom
        ? window.run(waitMs, signal, leftMs => askForPage(ports, next, leftMs)).catch(() => undefined)
        : undefined
    // The request has to leave before the loop takes the thread.
    if (readsAhead) await new Promise<void>(sent => clock.defer(() => clock.defer(sent)))
    const yieldedMs = clock.now()
    yield page
    readsAhead = options.pageSize === undefined && limit >= pageSize && clock.now() - yieldedMs < quickPageMsMax
    const early = readsAhead ? await abortable(options, async () => await ahead) : undefined
    page = early ?? (await read(next))
  }
  yield page
}

function keysIn({ keys, listed }: Page): StoreKey[] {
  if (listed !== undefined) return listed.map(({ key }) => storeKeyOf(key))
  if (Array.isArray(keys)) return keys.map(keyOfEntry)
  throw errorOf(fault('internal', 'the cluster did not return a page of keys: check that it runs a compatible version'))
}

function pairsIn(page: Page, bucket: string): readonly ParcelPair[] {
  const pairs = typeof page.records === 'string' ? decodeParcel(Buffer.from(page.records, 'base64')) : page.listed
  return pairs ?? keysIn(page).map(key => ({ key: keyIn(bucket, key), siblings: nothing }))
}

/** @returns undefined if the key needs a get, which also reports a value that cannot be read */
function readOf<T>(
  siblings: Uint8Array,
  { strength }: Page,
  nowMs: number,
  reader: EntryReader<T>
): { readonly got: Got; readonly reading: Reading } | undefined {
  if (siblings.length === 0 || strength === undefined) return undefined
  const got: Got = { kind: 'got', siblings, strength, answered: 0, epoch: '', receipt: undefined }
  try {
    const reading = readingOf(got, nowMs)
    return reader.takes(reading) ? { got, reading } : undefined
  } catch (error) {
    if (error instanceof StoreError) return undefined
    throw error
  }
}

function resultOf<R>(outcome: PromiseSettledResult<R>): R {
  if (outcome.status === 'rejected') throw outcome.reason
  return outcome.value
}

function storeKeyOf(key: Key): StoreKey {
  if (!/[\x80-\xff]/.test(key)) return key.slice(key.indexOf('\0') + 1)
  const bytes = keyBytesOf(key)
  return isUtf8(bytes) ? bytes.toString() : Uint8Array.from(bytes)
}

async function pageOf(
  ports: ListingPorts,
  request: Readonly<Record<string, unknown>>,
  timeoutMs: number,
  signal?: AbortSignal
): Promise<Page> {
  return (await withRetries(ports, timeoutMs, signal, leftMs => askForPage(ports, request, leftMs))) ?? {}
}

/** Reads, and again if that fails while there is time left. @throws {StoreError} */
async function withRetries<R>(
  ports: ListingPorts,
  timeoutMs: number,
  signal: AbortSignal | undefined,
  read: (leftMs: number) => Promise<R>
): Promise<R> {
  const { clock } = ports.pages
  const untilMs = clock.now() + timeoutMs
  for (let failures = 0, refusals = 0; ; ) {
    const leftMs = Math.max(1, Math.round(untilMs - clock.now()))
    try {
      return await abortable({ signal }, () => read(leftMs))
    } catch (error) {
      if (!isTemporaryError(error)) throw error
      const isRefused = error.code === 'overloaded'
      const pauseMs = isRefused
        ? overloadPauseMs(retryPauseMs, refusals++, ports.random())
        : Math.max(backoffMs(failures++, retryPauseMs), error.fault.retryAfterMs ?? 0)
      if (failures === attemptsMax || clock.now() + 2 * pauseMs >= untilMs) throw error
      await pause(clock, pauseMs, signal)
    }
  }
}

/** A request to a host that has just died gets no answer. So a second one follows halfway, and the earlier answer counts. */
function askForPage(ports: ListingPorts, request: Readonly<Record<string, unknown>>, timeoutMs: number): Promise<unknown> {
  const { pages } = ports
  const ask = (ms: number): Promise<unknown> => {
    const timed = { timeout_ms: ms, ...request }
    return pages.local?.(timed, ms) ?? pages.admin('keys', timed, ms)
  }
  const halfMs = Math.ceil(timeoutMs / 2)
  return new Promise((resolve, reject) => {
    const first = ask(timeoutMs)
    // If the second fails, the first may still succeed.
    const timer = ports.pages.clock.after(halfMs, () => void ask(halfMs).then(resolve, () => {}))
    first.finally(() => timer.cancel()).then(resolve, reject)
  })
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
