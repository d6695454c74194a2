import type { Key } from '../../../model/key.ts'
import type { EncodedValue, JsonCodec } from '../values/value-codec.ts'

/** Limits on the remembered reads and on the characters of their values. Beyond either, the oldest are forgotten. */
const readsMax = 1_024
const charactersMax = 4 * 2 ** 20

interface DoubtfulRead {
  readonly reader: JsonCodec
  readonly texts: readonly string[]
  readonly characters: number
}

/**
 * Remembers reads in which a number may have been rounded, by the context or ETag that a later write sends back. A put that
 * replaces such a value is then checked in the same way as `update`.
 */
export class DoubtfulReads {
  readonly #reads = new Map<string, DoubtfulRead>()
  #characters = 0

  /** @param token context or ETag of the read @param texts JSON of its values */
  remember(key: Key, token: string, reader: JsonCodec, texts: readonly string[]): void {
    const name = `${token}\0${key}`
    this.#forget(name)
    const characters = texts.reduce((sum, text) => sum + text.length, 0)
    this.#reads.set(name, { reader, texts, characters })
    this.#characters += characters
    for (const oldest of this.#reads.keys()) {
      if (this.#reads.size <= readsMax && this.#characters <= charactersMax) return
      this.#forget(oldest)
    }
  }

  /**
   * @param token context or ETag of the read that the write is based on; undefined or '' if there is none
   * @throws {BadRequest} see `JsonCodec.checkNumbers`
   */
  check(key: Key, token: string | undefined, written: EncodedValue): void {
    if (token === undefined || this.#reads.size === 0) return
    const read = this.#reads.get(`${token}\0${key}`)
    read?.reader.checkNumbers(written, read.texts)
  }

  #forget(name: string): void {
    const read = this.#reads.get(name)
    if (read === undefined) return
    this.#reads.delete(name)
    this.#characters -= read.characters
  }
}
