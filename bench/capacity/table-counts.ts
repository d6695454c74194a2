import { randomBytes } from 'node:crypto'
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as wait } from 'node:timers/promises'
import { MessageChannel } from 'node:worker_threads'
import { capacityOf } from '../../model/capacity/capacity.ts'
import { capacityConstants as known } from '../../model/capacity/capacity-constants.ts'
import { capacityDefaults } from '../../model/capacity/capacity-plan.ts'
import { keyOfText, partitionOf, positionOf } from '../../model/key.ts'
import { encodeSiblings } from '../../model/versions/siblings-codec.ts'
import { LmdbStore } from '../../storage/lmdb-store.ts'
import { rootFile } from '../../storage/table/table.ts'
import { connectTableWriter, type TableWriterRequest } from '../../storage/table/table-writer-protocol.ts'
import { startTableWriter, type TableWriter } from '../../storage/table/table-writer.ts'
import { orderOf } from '../everyday/calls.ts'
import { type DeviationRow, within } from './deviation.ts'

const partitions = 256
const keyBytes = 16
/** Segments of this size are moved without pauses. */
const fillPairsMax = 30_000
/** Each segment is sorted, so it takes several to fill a table in random order. */
const fillSegmentsMin = 6
const writeRates = [40, 400, 2_000]
/** In a batch that rewrites more of the table, the number of commits matters, which depends on timing. */
const batchShareMax = 0.1
const pollMs = 20
const vnode = 2 ** 51
const values = {
  random: (): Buffer => randomBytes(100),
  JSON: (name: string): Buffer => Buffer.from(JSON.stringify(orderOf(name)))
}

/**
 * Fills one store in random order, and compares its size and the pages that overwrites cost with the estimate. These are counts, so
 * other work on the machine matters little.
 */
export async function tableCounts(folder: string, keys: number, kind: keyof typeof values): Promise<DeviationRow[]> {
  const directory = mkdtempSync(join(folder, 'table-'))
  const packing = { restateVersion: async () => {}, repaired() {}, postponed() {} }
  const { writer } = await startTableWriter({ directory, compression: 'deflate', packing })
  const store = new CountedStore(directory, writer, values[kind])
  try {
    const names = Array.from({ length: keys }, () => randomBytes(keyBytes / 2).toString('hex'))
    const fillPairs = Math.min(fillPairsMax, Math.ceil(keys / fillSegmentsMin))
    for (let from = 0; from < keys; from += fillPairs) await store.move(names.slice(from, from + fillPairs))
    const valueBytes = store.valueBytes / keys
    const compressTo = 1 - writer.savedBytes / keys / (valueBytes + known.recordBytes.value)
    const plan = { ...capacityDefaults, keys, keyBytes, valueBytes, compressTo, readsPerSecond: 0, rewritten: 0, hostCpu: 2 }
    const estimate = (writesPerSecond: number) => capacityOf({ ...plan, writesPerSecond }, plan.n).host
    const usedBytes = statSync(rootFile(directory).data).size - writer.reusableBytes
    const rows = [
      within(`${kind} values: bytes a pair`, estimate(0).disk.table / keys, usedBytes / keys, { compress_to: compressTo })
    ]
    for (const rate of writeRates.filter(each => each * known.segmentSeconds.value <= keys * batchShareMax)) {
      const batch = Array.from({ length: rate * known.segmentSeconds.value }, () => names[Math.floor(Math.random() * keys)]!)
      const pages = (await store.move(batch)) / known.pageBytes.value
      rows.push(
        within(`${kind} values: pages a put, ${rate} a second`, estimate(rate).iops.tableWrites / rate, pages / batch.length)
      )
    }
    return rows
  } finally {
    await store.close()
    await writer.close()
    rmSync(directory, { recursive: true })
  }
}

class CountedStore {
  /** Of all values that were written. */
  valueBytes = 0
  readonly #channel = new MessageChannel()
  readonly #store: LmdbStore
  readonly #valueOf: (name: string) => Buffer
  #counter = 0
  #bytesAtSeal = 0

  constructor(directory: string, writer: TableWriter, valueFor: (name: string) => Buffer) {
    const { port1, port2 } = this.#channel
    port2.on('message', (request: TableWriterRequest) => {
      this.#bytesAtSeal = writtenBytes()
      writer.handle(request, reply => port2.postMessage(reply))
    })
    this.#store = LmdbStore.open({
      directory,
      thread: 0,
      generation: 1,
      tableWriter: connectTableWriter(port1),
      sealAfterMs: 300
    })
    this.#valueOf = valueFor
  }

  /** Writes the keys as one segment. @returns the bytes that were written to move it to the table */
  async move(names: readonly string[]): Promise<number> {
    const writes = names.map(name => this.#write(name))
    const { segment } = this.#store
    await Promise.all(writes)
    while (!this.#store.hasMoved(segment)) await wait(pollMs)
    return writtenBytes() - this.#bytesAtSeal
  }

  async close(): Promise<void> {
    await this.#store.close()
    this.#channel.port1.close()
  }

  #write(name: string): Promise<void> {
    const [key, value, counter] = [keyOfText('counted', name), this.#valueOf(name), ++this.#counter]
    const version = {
      vnode,
      counter,
      value,
      contentType: 'application/octet-stream',
      modifiedMs: Date.now(),
      expiresMs: 0,
      tombstone: false
    }
    const record = encodeSiblings({ context: { vector: [vnode, counter], cloud: [] }, versions: [version] })
    this.valueBytes += value.length
    return new Promise((resolve, reject) =>
      this.#store.write(partitionOf(positionOf(key), partitions), key, record, 'committed', {
        settled: fault => (fault === undefined ? resolve() : reject(new Error(fault.detail)))
      })
    )
  }
}

/** What this process has passed to calls of `write`; NaN without Linux. */
function writtenBytes(): number {
  const path = '/proc/self/io'
  return existsSync(path) ? Number(/^wchar: (\d+)/m.exec(readFileSync(path, 'utf8'))?.[1]) : Number.NaN
}
