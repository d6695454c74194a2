import { bufferOf } from '../../../api/json-value.ts'
import { CollectedBytes } from '../../../model/collected-bytes.ts'
import { isSpace } from '../../pairs/json-values.ts'
import { JsonStrings } from '../../pairs/json-strings.ts'
import { UnreadableForm } from '../../pairs/first-bytes.ts'

/** Part of what etcdctl printed. */
export interface EtcdPart {
  /** `pair`: an element of `kvs`. `reply`: a whole reply, with its `kvs` empty, after its pairs. */
  readonly kind: 'pair' | 'reply'
  /** Undefined if the part is over the size limit. */
  readonly text: string | undefined
}

const openBrace = 0x7b
const closeBrace = 0x7d
const openBracket = 0x5b
const closeBracket = 0x5d
const pairsStart = /"kvs"\s*:\s*\[$/
const pairsStartBytesMax = 64

/**
 * Splits a sequence of etcd JSON replies into their pairs. A reply may be too large to fit in memory.
 * @param partBytesMax a larger pair is yielded without its text
 * @throws {UnreadableForm} the file contains other text, or ends in the middle of a reply
 */
export async function* etcdParts(chunks: AsyncIterable<Uint8Array>, partBytesMax: number): AsyncGenerator<EtcdPart> {
  const splitter = new Splitter(partBytesMax)
  for await (const chunk of chunks) yield* splitter.add(bufferOf(chunk))
  splitter.end()
}

/** Where the current byte belongs: between replies, to a reply, between its pairs, or to a pair. */
type Place = 'outside' | 'reply' | 'pairs' | 'pair'

class Splitter {
  readonly #reply: CollectedBytes
  readonly #pair: CollectedBytes
  #place: Place = 'outside'
  /** Nesting depth of braces and brackets within the current reply or pair. */
  #depth = 0
  readonly #strings = new JsonStrings()

  constructor(partBytesMax: number) {
    this.#reply = new CollectedBytes(partBytesMax)
    this.#pair = new CollectedBytes(partBytesMax)
  }

  *add(bytes: Buffer): Generator<EtcdPart> {
    let start = 0
    /** Gives the bytes up to `end` to the part that they belong to. */
    const keep = (end: number): void => {
      if (this.#place === 'reply') this.#reply.add(bytes.subarray(start, end))
      else if (this.#place === 'pair') this.#pair.add(bytes.subarray(start, end))
      start = end
    }
    for (let at = 0; at < bytes.length; at++) {
      const byte = bytes[at]!
      if (this.#place !== 'outside' && this.#strings.includes(byte)) continue
      if (byte === openBrace || byte === openBracket) {
        if (this.#place === 'reply' && this.#depth === 1 && byte === openBracket) {
          keep(at + 1)
          const { bytes: kept, length } = this.#reply
          if (kept.length < length || !pairsStart.test(kept.subarray(-pairsStartBytesMax).toString('latin1'))) this.#depth += 1
          else this.#place = 'pairs'
          continue
        }
        if (this.#place === 'outside' || this.#place === 'pairs') {
          start = at
          this.#place = this.#place === 'outside' ? 'reply' : 'pair'
          this.#depth = 0
        }
        this.#depth += 1
      } else if (byte === closeBrace || byte === closeBracket) {
        if (this.#place === 'pairs') {
          start = at
          this.#place = 'reply'
          this.#depth = 1
          continue
        }
        this.#depth -= 1
        if (this.#depth > 0) continue
        keep(at + 1)
        if (this.#place === 'pair') {
          this.#place = 'pairs'
          yield { kind: 'pair', text: this.#pair.take()?.toString('utf8') }
        } else {
          this.#place = 'outside'
          yield { kind: 'reply', text: this.#reply.take()?.toString('utf8') }
        }
      } else if (this.#place === 'outside' && !isSpace(byte)) throw new UnreadableForm(otherText)
    }
    keep(bytes.length)
  }

  end(): void {
    if (this.#place !== 'outside')
      throw new UnreadableForm('it ends in the middle of an etcd response: the file is incomplete, so copy or download it again')
  }
}

const otherText = 'it is not JSON from etcd: export with “etcdctl get "" --prefix -w json”'

/** Most bytes that are examined to recognise a reply. */
export const etcdHeadBytesMax = 16 * 1024

/** A bracket, or a string with the colon that makes it a name. The text may end within the string. */
const jsonToken = /[{}[\]]|"((?:[^"\\]|\\.)*)("\s*:|"?)/gs

/**
 * Whether a text begins with a reply of etcd, whose members may have any order. An object with a key or a value is a pair of
 * NDJSON, whatever else it has.
 * @returns with `isCertain` false if more of the text could change the answer
 */
export function recogniseEtcd(head: Uint8Array): { readonly isEtcd: boolean; readonly isCertain: boolean } {
  const text = bufferOf(head).toString('latin1', 0, etcdHeadBytesMax)
  if (/^\s*[^\s{]/.test(text)) return { isEtcd: false, isCertain: true }
  let isEtcd = false
  let depth = 0
  let member = ''
  for (const [token, name, end] of text.matchAll(jsonToken)) {
    if (name === undefined) depth += '{['.includes(token) ? 1 : -1
    else if (end?.endsWith(':') === true) {
      if (depth === 1) member = name
      if (/^(?:key|value)(?:_base64)?$/.test(member)) return { isEtcd: false, isCertain: true }
      isEtcd ||= member === 'kvs' || (name === 'cluster_id' && (depth === 1 || member === 'header'))
    }
    if (depth === 0) return { isEtcd, isCertain: true }
  }
  return { isEtcd, isCertain: false }
}
