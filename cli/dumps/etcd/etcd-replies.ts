import { isSpace } from '../../pairs/json-values.ts'
import { UnreadableForm } from '../../pairs/unreadable-form.ts'

const endBytes = 64

/** Text that is collected from several chunks, up to a limit. */
export class PartText {
  readonly #bytesMax: number
  #parts: Buffer[] = []
  #bytes = 0

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  add(bytes: Buffer): void {
    this.#bytes += bytes.length
    if (this.#bytes > this.#bytesMax) this.#parts = []
    else if (bytes.length > 0) this.#parts.push(bytes)
  }

  /**
   * Whether the text ends with `pattern`, which must match fewer than 64 characters.
   * @param ignored number of trailing characters to ignore
   */
  endsWith(pattern: RegExp, ignored: number): boolean {
    let end = Buffer.alloc(0)
    for (let at = this.#parts.length - 1; at >= 0 && end.length < endBytes; at--)
      end = Buffer.concat([this.#parts[at]!.subarray(-endBytes), end])
    return pattern.test(end.toString('latin1', 0, end.length - ignored))
  }

  /** Returns the text and starts over. Returns undefined if the text was over the limit. */
  taken(): string | undefined {
    const text = this.#bytes > this.#bytesMax ? undefined : Buffer.concat(this.#parts).toString('utf8')
    this.#parts = []
    this.#bytes = 0
    return text
  }
}

/** Part of what etcdctl printed. */
export interface EtcdPart {
  /** `pair`: an element of `kvs`. `reply`: a whole reply, with its `kvs` empty, after its pairs. */
  readonly kind: 'pair' | 'reply'
  /** Undefined if the part is over the size limit. */
  readonly text: string | undefined
}

const quote = 0x22
const backslash = 0x5c
const openBrace = 0x7b
const closeBrace = 0x7d
const openBracket = 0x5b
const closeBracket = 0x5d
const pairsName = /"kvs"\s*:\s*$/

/**
 * Splits a sequence of etcd JSON replies into their pairs. A reply may be too large to fit in memory.
 * @param partBytesMax a larger pair is yielded without its text
 * @throws {UnreadableForm} the file contains other text, or ends in the middle of a reply
 */
export async function* etcdParts(chunks: AsyncIterable<Uint8Array>, partBytesMax: number): AsyncGenerator<EtcdPart> {
  const splitter = new Splitter(partBytesMax)
  for await (const chunk of chunks) yield* splitter.add(Buffer.from(chunk.buffer, chunk.byteOffset, chunk.byteLength))
  splitter.end()
}

/** Where the current byte belongs: between replies, to a reply, between its pairs, or to a pair. */
type Place = 'outside' | 'reply' | 'pairs' | 'pair'

class Splitter {
  readonly #reply: PartText
  readonly #pair: PartText
  #place: Place = 'outside'
  /** Nesting depth of braces and brackets within the current reply or pair. */
  #depth = 0
  #isInString = false
  #isEscaped = false

  constructor(partBytesMax: number) {
    this.#reply = new PartText(partBytesMax)
    this.#pair = new PartText(partBytesMax)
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
      if (this.#isString(byte)) continue
      if (byte === openBrace || byte === openBracket) {
        if (this.#place === 'reply' && this.#depth === 1 && byte === openBracket) {
          keep(at + 1)
          if (!this.#reply.endsWith(pairsName, 1)) this.#depth += 1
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
          yield { kind: 'pair', text: this.#pair.taken() }
        } else {
          this.#place = 'outside'
          yield { kind: 'reply', text: this.#reply.taken() }
        }
      } else if (this.#place === 'outside' && !isSpace(byte)) throw new UnreadableForm(otherText)
    }
    keep(bytes.length)
  }

  end(): void {
    if (this.#place !== 'outside')
      throw new UnreadableForm('it ends in the middle of a reply of etcd: the file is incomplete, fetch it again')
  }

  /** Whether the byte belongs to a string, where braces mean nothing. */
  #isString(byte: number): boolean {
    if (!this.#isInString) {
      this.#isInString = byte === quote && this.#place !== 'outside'
      return this.#isInString
    }
    if (this.#isEscaped) this.#isEscaped = false
    else if (byte === backslash) this.#isEscaped = true
    else if (byte === quote) this.#isInString = false
    return true
  }
}

const otherText = 'it is not JSON from etcd: export with “etcdctl get "" --prefix -w json”'
