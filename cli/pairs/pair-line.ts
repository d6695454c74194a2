import { isUtf8 } from 'node:buffer'
import {
  elementsOf,
  endOfString,
  isSpace,
  isTooDeep,
  jsonTextOf,
  membersOf,
  textMember,
  type JsonMembers
} from '../../model/json-text.ts'
import { bytesType, jsonType, parseJson, textOfBytes } from '../../api/json-value.ts'
import { withoutFence } from '../../model/consistent/lock-holder.ts'
import { isFault } from '../../model/fault.ts'
import { bucketFault, keyFault, lockBucket } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { unixTimeHint } from '../../model/unix-time.ts'
import type { Found, Version } from '../connection/cluster.ts'
import { base64Of, bytesOfBase64, shownKey } from '../text/pair-text.ts'
import { begins, utf8Mark } from './first-bytes.ts'

/** A pair as one line of NDJSON describes it. */
export interface PairLine {
  readonly bucket: string
  readonly key: Uint8Array
  readonly value: Uint8Array
  readonly contentType: string
  /** Seconds to live, 0 for ever; undefined if the line has none. */
  readonly ttl: number | undefined
  /** Concurrent values that are older than this one, the oldest first. */
  readonly older?: readonly LineValue[]
  /** Names of the line's other members, if it has any. */
  readonly ignored?: readonly string[]
}

type LineValue = Pick<PairLine, 'value' | 'contentType' | 'ttl'>

const pairMembers: readonly string[] = ['key', 'key_base64', 'value', 'value_base64', 'bucket', 'content_type', 'ttl']

/** The reason why a line is not a pair, with the key if it could be read. */
export class BadLine extends Error {
  readonly key: string | undefined
  constructor(why: string, key?: string) {
    super(why)
    this.name = 'BadLine'
    this.key = key
  }
}

/**
 * Parses `{"key": text, "value": any JSON}`. `key_base64` and `value_base64` hold bytes, `bucket` and `content_type` override the
 * defaults. A JSON value is stored as the bytes of the line, so numbers keep all their digits and an exported value keeps its
 * spelling. `ttl` is the seconds to live, and `siblings` are concurrent values. Other members are ignored.
 * @throws {BadLine}
 */
export function pairOfLine(line: Uint8Array, bucketDefault: string): PairLine {
  const body = begins(line, utf8Mark) ? line.subarray(utf8Mark.length) : line
  const members = membersOf(jsonOfLine(body), 'the line')
  if (isFault(members)) throw new BadLine(members.detail)
  const name = textOf(members, 'key') ?? encodedName(members)
  const key = keyOfMembers(members)
  const bucket = textOf(members, 'bucket', name) ?? bucketDefault
  const wrong = bucketFault(bucket) ?? keyFault(key.length)
  if (wrong !== undefined) throw new BadLine(wrong.detail, name)
  const pair = { bucket, key, ...valueOfMembers(members, name), ttl: ttlOfMembers(members, name) }
  const [newest, ...older] = siblingsOfMembers(members, name)
  // If the value is not the newest sibling, it was merged after the export.
  const hasOlder = newest !== undefined && Buffer.compare(newest.value, pair.value) === 0
  const whole = hasOlder ? { older: older.reverse(), ...pair } : pair
  const ignored = [...members.keys()].filter(member => !pairMembers.includes(member) && !(hasOlder && member === 'siblings'))
  return ignored.length === 0 ? whole : { ignored, ...whole }
}

/** @throws {BadLine} */
function siblingsOfMembers(members: JsonMembers, key: string | undefined): LineValue[] {
  const text = members.get('siblings')
  // A file from another source may use the name for something else.
  if (text === undefined || !/^\[\s*\{\s*"value(?:_base64)?"/.test(text)) return []
  // Replicas that merge may hold more values than one write can add to.
  const items = elementsOf(text, '"siblings"', 16 * limits.siblingsMax)
  if (isFault(items)) throw new BadLine(items.detail, key)
  return items.map(item => {
    const own = membersOf(item, 'a sibling')
    if (isFault(own)) throw new BadLine(own.detail, key)
    return { ...valueOfMembers(own, key), ttl: ttlOfMembers(own, key) }
  })
}

/**
 * A line that restores the same bytes when it is imported.
 * @param withAll include every version, newest first, under `siblings`
 * @param nowMs milliseconds since 1970, to compute the remaining time to live
 * @param hasBucketTtl whether a value that never expires has to say so, because it would get its bucket's time to live
 */
export function lineOfPair(
  bucket: string,
  key: Uint8Array,
  found: Found,
  withAll: boolean,
  nowMs: number,
  hasBucketTtl = false
): string {
  const ttlMember = ({ expiresMs = 0 }: Version): string =>
    expiresMs > 0 ? `,"ttl":${Math.max(1, Math.ceil((expiresMs - nowMs) / 1_000))}` : hasBucketTtl ? ',"ttl":0' : ''
  const [newest] = found.versions
  const where = bucket === 'default' ? '' : `"bucket":${JSON.stringify(bucket)},`
  const all =
    withAll && found.versions.length > 1
      ? `,"siblings":[${found.versions.map(version => `{${valueMembers(bucket, version)}${ttlMember(version)}}`).join(',')}]`
      : ''
  return `{${where}${JSON.stringify(shownKey(key)).slice(1, -1)},${valueMembers(bucket, newest)}${ttlMember(newest)}${all}}\n`
}

function valueMembers(bucket: string, { value, contentType: stored }: Version): string {
  const contentType = bucket === lockBucket ? withoutFence(stored) : stored
  if (contentType === jsonType && fitsLine(value)) return `"value":${textOfBytes(value)}`
  const type = contentType === bytesType ? '' : `,"content_type":${JSON.stringify(contentType)}`
  return `"value_base64":"${base64Of(value)}"${type}`
}

/**
 * Whether an import reads a JSON value back as the same bytes. A newline would end the line, and white space around the value is
 * dropped. Among its siblings, a value lies three levels deep.
 */
function fitsLine(value: Uint8Array): boolean {
  if (value.includes(0x0a) || value.includes(0x0d) || isSpace(value[0] ?? 0) || isSpace(value.at(-1) ?? 0)) return false
  const text = textOfBytes(value)
  return isUtf8(value) && parseJson(text) !== undefined && !isTooDeep(`[[[${text}]]]`)
}

/** @throws {BadLine} */
function jsonOfLine(line: Uint8Array): string {
  if (!isUtf8(line))
    throw new BadLine(
      'the line is not UTF-8: save the file as UTF-8, or convert it (“iconv -f WINDOWS-1252 -t UTF-8” for files from Windows)'
    )
  const text = jsonTextOf(line, 'the line')
  if (isFault(text)) throw new BadLine(text.limit === undefined ? `${text.detail}; write {"key": "…", "value": …}` : text.detail)
  return text
}

function textOf(members: JsonMembers, member: string, key?: string): string | undefined {
  const text = textMember(members, member)
  if (isFault(text)) throw new BadLine(text.detail, key)
  return text
}

function encodedName(members: JsonMembers): string | undefined {
  const encoded = textOf(members, 'key_base64')
  return encoded === undefined ? undefined : `base64:${encoded}`
}

function keyOfMembers(members: JsonMembers): Uint8Array {
  const encoded = textOf(members, 'key_base64')
  const key = textOf(members, 'key')
  if (encoded === undefined) {
    if (key === undefined) throw new BadLine('"key" is missing: each line must have the form {"key": "…", "value": …}')
    // A lone surrogate has no UTF-8 encoding, so two different keys would become one.
    if (/\p{Surrogate}/u.test(key))
      throw new BadLine('"key" contains half of a surrogate pair, which is not valid text: use "key_base64"')
    return Buffer.from(key, 'utf8')
  }
  if (key !== undefined) throw new BadLine('"key" and "key_base64" cannot be used together: give only one', key)
  const bytes = bytesOfBase64(encoded)
  if (bytes === undefined) throw new BadLine('"key_base64" is not base64')
  return bytes
}

function valueOfMembers(members: JsonMembers, key: string | undefined): { value: Uint8Array; contentType: string } {
  const value = members.get('value')
  const encoded = textOf(members, 'value_base64', key)
  const contentType = textOf(members, 'content_type', key)
  if (contentType !== undefined && !isContentType(contentType)) {
    throw new BadLine(`"content_type" must be a media type of at most ${limits.contentTypeCharactersMax} characters`, key)
  }
  if (encoded === undefined) {
    if (value === undefined) throw new BadLine('"value" is missing: each line must have the form {"key": "…", "value": …}', key)
    if (contentType !== undefined && contentType !== jsonType)
      throw new BadLine('"content_type" is only valid with "value_base64": a "value" is always JSON', key)
    return { value: Buffer.from(onOneLine(value), 'utf8'), contentType: jsonType }
  }
  if (value !== undefined) throw new BadLine('"value" and "value_base64" cannot be used together: give only one', key)
  const bytes = bytesOfBase64(encoded)
  if (bytes === undefined) throw new BadLine('"value_base64" is not base64', key)
  return { value: bytes, contentType: contentType ?? bytesType }
}

/** Joins a value that spans several lines, without changing its numbers and texts. */
function onOneLine(json: string): string {
  if (!/[\r\n]/.test(json)) return json
  let text = ''
  for (let at = 0; at < json.length; ) {
    const end = json[at] === '"' ? endOfString(json, at) : at + 1
    if (!isSpace(json.charCodeAt(at))) text += json.slice(at, end)
    at = end
  }
  return text
}

/** As in Redis, -1 also means for ever. Fractions of a second are rounded up, so that nothing expires early. */
function ttlOfMembers(members: JsonMembers, key: string | undefined): number | undefined {
  const raw = members.get('ttl')
  if (raw === undefined || raw === 'null') return undefined
  // Programs that export tables may write numbers as text.
  const seconds = /^"? *-?[0-9]/.test(raw) ? Number(raw.replaceAll('"', '')) : Number.NaN
  if (seconds === -1) return 0
  if (!(seconds >= 0 && seconds <= limits.ttlSecondsMax))
    throw new BadLine(
      `"ttl" is ${raw.slice(0, 64)}: expected the remaining time to live in seconds, up to ${limits.ttlSecondsMax}, or 0 for no expiry${unixTimeHint(seconds)}`,
      key
    )
  return Math.ceil(seconds)
}

function isContentType(text: string): boolean {
  return text.length <= limits.contentTypeCharactersMax && /^[\x20-\x7e]*$/.test(text)
}
