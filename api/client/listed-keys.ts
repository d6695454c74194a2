import { setTimeout as wait } from 'node:timers/promises'
import { fault } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'
import type { KeysOptions } from './bucket-ports.ts'
import { errorOf, StoreError } from './errors.ts'
import { timeoutOf } from './operation-options.ts'
import { keyIn, type StoreKey } from './store-key.ts'

/** Listing a page takes longer on a large cluster. */
const timeoutMsMin = 10_000

const retryPauseMs = 100
/** Failures that may pass. A page is only read, so it is safe to ask for it again. */
const passingCodes: readonly string[] = ['timeout', 'unavailable', 'overloaded', 'quorum_unavailable']
/** Most requests for one page. The pause doubles after each. */
const attemptsMax = 5

type Ask = (name: string, request: Readonly<Record<string, unknown>>, timeoutMs: number) => Promise<unknown>

/** Lists the keys of a bucket, page by page. @param timeoutMs the client's timeout, used unless the options set one */
export async function* listedKeys(
  admin: Ask,
  bucket: string,
  { prefix = '', from, to, strict = true, pageSize = limits.listPageMax, timeoutMs: givenMs }: KeysOptions,
  timeoutMs: number
): AsyncGenerator<StoreKey> {
  const waitMs = timeoutOf(givenMs, Math.max(timeoutMs, timeoutMsMin))
  const range = { ...boundOf(bucket, 'from', from), ...boundOf(bucket, 'to', to) }
  const request = { bucket, limit: pageSize, strict, ...range, ...(prefix === '' ? {} : { prefix }) }
  for (let cursor = ''; ; ) {
    const answer = await pageOf(admin, cursor === '' ? request : { ...request, cursor }, waitMs)
    const page = answer as { keys?: unknown; cursor?: unknown } | undefined
    if (!Array.isArray(page?.keys))
      throw errorOf(fault('internal', 'the cluster did not return a page of keys: check that it runs a compatible version'))
    for (const entry of page.keys) yield keyOfEntry(entry)
    if (typeof page.cursor !== 'string' || page.cursor === '') return
    cursor = page.cursor
  }
}

/** Asks for one page, and again if that fails while there is time left. @throws {StoreError} */
async function pageOf(admin: Ask, request: Readonly<Record<string, unknown>>, timeoutMs: number): Promise<unknown> {
  const untilMs = performance.now() + timeoutMs
  for (let attempt = 1; ; attempt++) {
    const leftMs = Math.max(1, Math.round(untilMs - performance.now()))
    try {
      return await admin('keys', { ...request, timeout_ms: leftMs }, leftMs)
    } catch (error) {
      const pauseMs = retryPauseMs * 2 ** (attempt - 1)
      const mayPass = error instanceof StoreError && passingCodes.includes(error.code)
      if (!mayPass || attempt === attemptsMax || performance.now() + 2 * pauseMs >= untilMs) throw error
      await wait(pauseMs)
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
