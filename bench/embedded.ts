/*
 * What does `openStore` cost beside plain lmdb, if both acknowledge a write only once it is flushed? Uses values of 100 bytes.
 * A shared store is measured in the process that holds it, and in a second one.
 *   node build/bench/embedded.js [--seconds 2] [--keys 10000] [--json]
 */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { open } from 'lmdb'
import { openStore } from '../deploy/embedded/open-store.ts'
import { ask, cpuNs, type Row } from './question.ts'

interface Subject {
  write(key: string, value: Buffer): Promise<unknown>
  read(key: string): unknown
  close(): Promise<void>
}

async function opened(data: string, shared: boolean): Promise<Subject> {
  const store = await openStore({ data, shared })
  const bucket = store.bucket('bench')
  return { write: (key, value) => bucket.set(key, value), read: key => bucket.get(key), close: () => store.close() }
}

// This file is also the program of the other process.
if (process.argv[2] === 'hold') {
  await opened(process.argv[3]!, true)
  process.send!('open')
  await once(process, 'disconnect')
  process.exit()
}

const subjects: Readonly<Record<string, (path: string) => Promise<Subject>>> = {
  openStore: data => opened(data, false),
  'shared, holder': data => opened(data, true),
  /** Its CPU figures leave out the holder. */
  async 'shared, second process'(data) {
    const holder = fork(process.argv[1]!, ['hold', data])
    await once(holder, 'message')
    const guest = await opened(data, true)
    const close = async (): Promise<void> => {
      await guest.close()
      holder.disconnect()
      await once(holder, 'exit')
    }
    return { ...guest, close }
  },
  async lmdb(path) {
    // With overlapping syncs, a put would resolve before its flush.
    const table = open<Buffer, string>({ path, encoding: 'binary', overlappingSync: false })
    return { write: (key, value) => table.put(key, value), read: key => table.get(key), close: () => table.close() }
  }
}

const value = Buffer.alloc(100, 'v')

/** Keeps `inFlight` operations running while `goesOn` holds. */
async function measure(inFlight: number, goesOn: (done: number) => boolean, operate: (number: number) => unknown) {
  const [startMs, startNs] = [performance.now(), cpuNs()]
  let operations = 0
  const loop = async (): Promise<void> => {
    while (goesOn(operations)) await operate(operations++)
  }
  await Promise.all(Array.from({ length: inFlight }, loop))
  const per_s = (operations * 1_000) / (performance.now() - startMs)
  return { operations, per_s, cpu_ns: (cpuNs() - startNs) / operations } satisfies Partial<Row>
}

await ask('What does openStore cost beside plain lmdb, at equal durability?', async ({ option, row }) => {
  const [ms, keys] = [option('seconds', 2) * 1_000, option('keys', 10_000)]
  const keyOf = (number: number): string => `key-${(number * 7_919) % keys}`
  for (const [name, begin] of Object.entries(subjects)) {
    const folder = mkdtempSync(join(tmpdir(), 'carillon-embedded-'))
    const startMs = performance.now()
    const subject = await begin(folder)
    try {
      await subject.write('first', value)
      row({ what: `${name}: open, and the first write`, ms: performance.now() - startMs })
      const operations = {
        write: (number: number) => subject.write(keyOf(number), value),
        read: (number: number) => subject.read(keyOf(number))
      }
      await measure(256, done => done < keys, operations.write)
      for (const [kind, operate] of Object.entries(operations)) {
        for (const inFlight of [1, 256]) {
          const endMs = performance.now() + ms
          const figures = await measure(inFlight, () => performance.now() < endMs, operate)
          row({ what: `${name}: ${kind}, ${inFlight} in flight`, ...figures })
        }
      }
    } finally {
      await subject.close()
      rmSync(folder, { recursive: true })
    }
  }
})
