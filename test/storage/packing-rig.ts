import type { Test } from 'tap'
import { emptyContext, withCounter } from '../../model/causal-context.ts'
import { bucketOf, type Key, keyOfText } from '../../model/key.ts'
import { encodeSiblings } from '../../model/versions/siblings-codec.ts'
import { type Random, SeededRandom } from '../../runtime/random.ts'
import { hasTableFlag } from '../../storage/directory/table-flags.ts'
import type { LmdbStore } from '../../storage/lmdb-store.ts'
import { dictionaryNames } from '../../storage/packing/dictionary-copies.ts'
import { hasPackedFlag, plainFormat, type RecordFormat } from '../../storage/records/record.ts'
import type { TableWriter } from '../../storage/table/table-writer.ts'
import { openTableForReading, type Table, tablePrefix } from '../../storage/table/table.ts'
import { isSummaryRight, Outcome, scanAll } from '../contract/store-harness.ts'
import { LmdbHarness } from './lmdb-harness.ts'

const partitions = [0, 1, 2]
export const partitionOf = (key: Key): number => key.charCodeAt(key.length - 1) % partitions.length
const noise = (random: Random, length: number): Buffer => Buffer.from(Array.from({ length }, () => random.below(256)))

export const shapes = {
  ticket: (random: Random) =>
    JSON.stringify({
      venue: 'Concertgebouw',
      seat: random.below(900),
      category: 'balcony',
      token: noise(random, 12).toString('hex'),
      refundable: false
    }),
  reading: (random: Random) =>
    `sensor=greenhouse-${random.below(50)} temperature_celsius=${random.below(40)} relative_humidity=${random.below(99)} firmware=stable`,
  noise: (random: Random) => noise(random, 200)
}

/** A real table that packs, and a model of what it should hold. Unless `deflates` is set, deflate gets no time. */
export class PackingRig {
  readonly model = new Map<Key, Buffer>()
  readonly random: Random
  readonly harness: LmdbHarness
  readonly #format: RecordFormat
  store!: LmdbStore
  isVersionRaised = false
  refusesVersion = false
  deflates = false
  repairs = 0
  postponements = 0
  #counter = 0

  constructor(t: Test, format: RecordFormat = plainFormat, seed = 1) {
    this.random = new SeededRandom(seed)
    this.#format = format
    this.harness = new LmdbHarness({ format, sealAfterMs: 2 }, undefined, {
      format,
      compression: 'deflate',
      now: () => (this.deflates ? 60_000 : 0),
      packing: {
        restateVersion: async () => {
          if (this.refusesVersion) throw new Error('refused')
          this.isVersionRaised = hasTableFlag(this.harness.directory, 'packed')
        },
        repaired: () => this.repairs++,
        postponed: () => this.postponements++
      }
    })
    t.teardown(() => this.harness.end())
  }

  get writer(): TableWriter {
    return this.harness.writer!
  }

  async open(): Promise<this> {
    this.store = await this.harness.open()
    return this
  }

  async restart(): Promise<void> {
    await this.store.close()
    await this.open()
  }

  /** Resolves when the writes are in the log. */
  async write(bucket: string, from: number, count: number, shape: (random: Random) => string | Buffer): Promise<void> {
    await Promise.all(
      Array.from({ length: count }, (_, at) => {
        const [key, counter, outcome] = [keyOfText(bucket, `k${from + at}`), ++this.#counter, new Outcome()]
        const value = Buffer.from(shape(this.random))
        const version = { vnode: 1, counter, value, contentType: '', modifiedMs: counter, expiresMs: 0, tombstone: false }
        const record = Buffer.from(encodeSiblings({ context: withCounter(emptyContext, 1, counter), versions: [version] }))
        this.model.set(key, record)
        this.store.write(partitionOf(key), key, record, 'committed', outcome)
        return outcome.done
      })
    )
  }

  /** Resolves when they are in the table. */
  async fill(...writes: Parameters<PackingRig['write']>): Promise<void> {
    await this.write(...writes)
    await this.harness.settled(this.store)
  }

  keysOf(bucket: string): Key[] {
    return [...this.model.keys()].filter(key => bucketOf(key) === bucket)
  }

  async erase(keys: readonly Key[]): Promise<void> {
    for (const key of keys) {
      this.model.delete(key)
      this.store.erase(partitionOf(key), key, new Outcome())
    }
    await this.harness.settled(this.store)
  }

  /** The table writer's part of a scrub. */
  async recount(): Promise<void> {
    for (const partition of partitions)
      for (let outcome = 'more'; outcome === 'more'; ) outcome = await new Promise(done => this.store.recount(partition, done))
  }

  async inTable<T>(look: (table: Table) => T): Promise<T> {
    const table = openTableForReading(this.harness.directory)
    const found = look(table)
    await table.close()
    return found
  }

  dictionaries(): Promise<Key[]> {
    return this.inTable(dictionaryNames)
  }

  /** How the table holds these keys. */
  async stored(keys = [...this.model.keys()]): Promise<{ packed: number; grown: number; savedBytes: number }> {
    const tables = partitions.map(partition => this.harness.openFileOf(partition, 'read'))
    const found = { packed: 0, grown: 0, savedBytes: 0 }
    for (const key of keys) {
      const framed = tables[partitionOf(key)]!.getBinary(tablePrefix(partitionOf(key)) + key)!
      const saved = this.#format.sizeOf(this.model.get(key)!) - framed.length
      if (hasPackedFlag(framed)) found.packed++
      if (saved < 0) found.grown++
      found.savedBytes += saved
    }
    for (const table of tables) await table.close()
    return found
  }

  /** In what scans, reads, summaries and the count of saved bytes differ from the model. */
  async differences(): Promise<string[]> {
    const { store, model } = this
    await this.harness.settled(store)
    const scanned = partitions.flatMap(partition => scanAll(store, partition, 300))
    const { packed, grown, savedBytes } = await this.stored()
    const holds = {
      scans: scanned.length === model.size && scanned.every(([key, text]) => model.get(key)?.toString('latin1') === text),
      reads: [...model].every(([key, record], at) => at % 7 > 0 || record.equals(store.read(partitionOf(key), key)!)),
      summaries: partitions.every(partition => isSummaryRight(store, partition)),
      savings: savedBytes === this.writer.savedBytes,
      growth: grown === 0,
      version: packed === 0 || this.isVersionRaised
    }
    return Object.entries(holds).flatMap(([name, isRight]) => (isRight ? [] : [name]))
  }
}
