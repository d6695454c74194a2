import { expiryOf, partsOf, type StoredKey, type StoredValue } from './model/stored-value.ts'
import { ask, type Question, RequestFailure, send } from './requests.ts'

/** A page of `/api/v1/buckets/{bucket}/keys`. */
export interface KeysShown {
  readonly keys: readonly string[]
  /** Null after the last page. */
  readonly cursor: string | null
  /** Share of partitions that answered. */
  readonly coverage: number
}

const keysPerPage = 100
/** Hosts end a page after 3 s, and may be busy. */
const listTimeoutMs = 15_000

const pathOf = (bucket: string, key: string): string =>
  `api/v1/buckets/${encodeURIComponent(bucket)}/keys/${encodeURIComponent(key)}?encoding=base64url`

/** @param key in base64url */
export function explainPath(bucket: string, key: string): string {
  return `api/v1/explain/${encodeURIComponent(bucket)}/${encodeURIComponent(key)}?encoding=base64url`
}

/** A page of keys, in base64url. @throws {RequestFailure} */
export function listKeys(bucket: string, prefix: string, cursor: string, signal: AbortSignal): Promise<KeysShown> {
  const query = new URLSearchParams({ encoding: 'base64url', limit: String(keysPerPage) })
  if (prefix !== '') query.set('prefix', prefix)
  if (cursor !== '') query.set('cursor', cursor)
  return ask(`api/v1/buckets/${encodeURIComponent(bucket)}/keys?${query}`, { signal, timeoutMs: listTimeoutMs })
}

/** Reads all values of a key, as bytes, so that the page can write them back unchanged. @throws {RequestFailure} */
export async function readKey(bucket: string, key: string, signal: AbortSignal): Promise<StoredKey> {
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
  const values = reply.status === 300 ? partsOf(bytes, nowMs) : [only]
  return { values, context: reply.headers.get('carillon-context') ?? '' }
}

/** Replaces exactly the values that the context covers. The value keeps its expiry time. @throws {RequestFailure} */
export async function writeKey(bucket: string, key: string, context: string, value: StoredValue): Promise<void> {
  const headers = { 'content-type': value.contentType, ...contextHeader(context) }
  const { bytes, expiresMs } = value
  const leftSeconds = expiresMs === 0 ? 0 : Math.max(1, Math.ceil(((expiresMs ?? 0) - Date.now()) / 1_000))
  const path = `${pathOf(bucket, key)}${expiresMs === undefined ? '' : `&ttl=${leftSeconds}`}`
  await send(path, { method: 'PUT', headers, body: bytes } satisfies Question)
}

/** Replaces whatever the key holds, and keeps its expiry time. @throws {RequestFailure} */
export async function setKey(bucket: string, key: string, context: string, value: StoredValue): Promise<void> {
  const question = { method: 'PUT', headers: { 'content-type': value.contentType }, body: value.bytes } satisfies Question
  try {
    await send(`${pathOf(bucket, key)}&replace=true&ttl=keep`, question)
  } catch (error) {
    // During an upgrade, the cluster may not know sets yet.
    if (!(error instanceof RequestFailure) || error.status !== 400) throw error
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
