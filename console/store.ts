import type { Preview } from '../api/reading.ts'
import type { ClearShown } from '../ops/buckets/clears.ts'
import { expiryOf, partsOf, type StoredKey, type StoredValue } from './model/stored-value.ts'
import { ask, post, type Question, RequestFailure, send, timeoutMsDefault } from './requests.ts'

/** A key in base64url with its newest value, or with the reason why that cannot be read. */
export type ListedKey = { readonly key: string } & (Preview | { readonly detail: string })

/** The reply to `keysPath`. */
export interface KeysShown {
  readonly pairs: readonly ListedKey[]
  /** Null after the last page. */
  readonly cursor: string | null
  /** Share of partitions that answered. */
  readonly coverage: number
}

export const keysPerPage = 50
/** For requests that ask every partition or host, which may be busy or silent. */
export const surveyTimeoutMs = 20_000
/** A drop is one request, which answers when all keys are deleted. */
const dropTimeoutMs = 3_600_000

export const bucketListPath = 'api/v1/bucket-list'
export const bucketFiguresPath = `${bucketListPath}?figures=true`

const bucketPath = (bucket: string): string => `api/v1/buckets/${encodeURIComponent(bucket)}`
const pathOf = (bucket: string, key: string): string => `${bucketPath(bucket)}/keys/${encodeURIComponent(key)}?encoding=base64url`

/** @param key in base64url */
export function explainPath(bucket: string, key: string): string {
  return `api/v1/explain/${encodeURIComponent(bucket)}/${encodeURIComponent(key)}?encoding=base64url`
}

/** @param prefix in base64url */
export function keysPath(bucket: string, prefix: string, cursor: string): string {
  const query = new URLSearchParams({ encoding: 'base64url', previews: 'true', limit: String(keysPerPage), prefix, cursor })
  return `${bucketPath(bucket)}/keys?${query}`
}

/** @throws {RequestFailure} */
export async function setProperties(bucket: string, changes: object): Promise<void> {
  await post(bucketPath(bucket), changes, { method: 'PUT', timeoutMs: surveyTimeoutMs })
}

/** Deletes the keys with a prefix, step by step. @param prefix in base64url @throws {RequestFailure} */
export async function clearKeys(bucket: string, prefix: string, onProgress: (deleted: number) => void): Promise<void> {
  for (let cursor: string | null = ''; cursor !== null; ) {
    const path: string = `${bucketPath(bucket)}/keys?${new URLSearchParams({ encoding: 'base64url', prefix, cursor })}`
    const step = await ask<ClearShown>(path, { method: 'DELETE', timeoutMs: surveyTimeoutMs })
    onProgress(step.deleted)
    cursor = step.cursor
  }
}

/** @throws {RequestFailure} */
export async function dropBucket(bucket: string): Promise<void> {
  await send(`${bucketPath(bucket)}?drop=true`, { method: 'DELETE', timeoutMs: dropTimeoutMs })
}

/** Reads all values of a key, as bytes, so that the page can write them back unchanged. @throws {RequestFailure} */
export async function readKey(bucket: string, key: string, signal?: AbortSignal): Promise<StoredKey> {
  let reply: Response
  try {
    reply = await send(pathOf(bucket, key), { signal })
  } catch (error) {
    if (error instanceof RequestFailure && error.status === 404) return { values: [], context: error.context }
    throw error
  }
  const bytes = new Uint8Array(await reply.arrayBuffer())
  const nowMs = Date.now()
  const header = (name: string): string => reply.headers.get(name) ?? ''
  const only = { bytes, contentType: header('content-type'), expiresMs: expiryOf(header('carillon-ttl'), nowMs) }
  const writers = [...header('carillon-writers').matchAll(/(\d+)@(\d+)/g)]
  const values = (reply.status === 300 ? partsOf(bytes, nowMs) : [only]).map((value, at) => {
    const [, uid, atMs] = writers[at] ?? []
    return uid === undefined ? value : { ...value, written: { uid: Number(uid), atMs: Number(atMs) } }
  })
  return { values, context: reply.headers.get('carillon-context') ?? '' }
}

/** Replaces exactly the values that the context covers. The value keeps its expiry time. @throws {RequestFailure} */
export async function writeKey(bucket: string, key: string, context: string, value: StoredValue): Promise<void> {
  const headers = { 'content-type': value.contentType, ...contextHeader(context) }
  await send(pathOf(bucket, key) + ttlParameter(value.expiresMs), { method: 'PUT', headers, body: value.bytes })
}

function ttlParameter(expiresMs: number | undefined): string {
  if (expiresMs === undefined) return ''
  return `&ttl=${expiresMs === 0 ? 0 : Math.max(1, Math.ceil((expiresMs - Date.now()) / 1_000))}`
}

/** The last operation that got no clear answer. If the user repeats it, it keeps its id, and so counts once. */
let unanswered = { operation: '', id: '' }

/**
 * Changes a counter, set, map, register or flag, and keeps its expiry time.
 * @param member the operation as JSON text, such as `"increment":1`
 * @throws {RequestFailure}
 */
export async function operate(bucket: string, key: string, member: string, expiresMs: number | undefined): Promise<void> {
  const path = pathOf(bucket, key)
  if (unanswered.operation !== path + member)
    unanswered = { operation: path + member, id: crypto.getRandomValues(new Uint32Array(3)).join('-') }
  const question = { method: 'POST', body: `{"id":"${unanswered.id}",${member}}` } satisfies Question
  await send(path + (await keptTtl(bucket, key, expiresMs)), question).catch((error: unknown) => {
    if (!isRefusal(error)) throw error
    return send(path + ttlParameter(expiresMs), question)
  })
  unanswered = { operation: '', id: '' }
}

const valueGone = new RequestFailure(412, 'the value has expired or was deleted, so nothing was stored: refresh the key')

/** With `keep`, an expired key would return for ever. Operations take no condition, so this reads the key first. */
async function keptTtl(bucket: string, key: string, shownExpiresMs = 0): Promise<string> {
  if (shownExpiresMs === 0) return '&ttl=keep'
  const [value] = (await readKey(bucket, key)).values
  if (value === undefined) throw valueGone
  const { expiresMs = 0 } = value
  const mayExpireMeanwhile = expiresMs > 0 && expiresMs < Date.now() + 2 * timeoutMsDefault
  return mayExpireMeanwhile ? ttlParameter(expiresMs) : '&ttl=keep'
}

/** During an upgrade, the cluster may not know sets and `ttl=keep` yet. */
function isRefusal(error: unknown): boolean {
  return error instanceof RequestFailure && error.status === 400
}

/** Replaces whatever the key holds, and keeps its expiry time. An edited value must still exist. @throws {RequestFailure} */
export async function setKey(bucket: string, key: string, context: string, value: StoredValue): Promise<void> {
  const isEdit = value.expiresMs !== undefined
  const headers = { 'content-type': value.contentType, ...(isEdit && { 'if-match': '*' }) }
  const question = { method: 'PUT', headers, body: value.bytes } satisfies Question
  try {
    await send(`${pathOf(bucket, key)}&replace=true&ttl=keep`, question)
  } catch (error) {
    if (error instanceof RequestFailure && error.status === 412 && (await readKey(bucket, key)).values.length === 0)
      throw valueGone
    if (!isRefusal(error)) throw error
    await writeKey(bucket, key, context, value)
  }
}

/** @throws {RequestFailure} */
export async function deleteKey(bucket: string, key: string, context: string): Promise<void> {
  await send(pathOf(bucket, key), { method: 'DELETE', headers: contextHeader(context) })
}

function contextHeader(context: string): Readonly<Record<string, string>> {
  return context === '' ? {} : { 'carillon-context': context }
}
