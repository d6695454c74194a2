import { once } from 'node:events'
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads'
import type { CompactionOptions } from '../../storage/table/compaction.ts'
import { LmdbStore } from '../../storage/lmdb-store.ts'
import { connectTableWriter, type StoreOrder, type TableWriterRequest } from '../../storage/table/table-writer-protocol.ts'
import { startTableWriter } from '../../storage/table/table-writer.ts'
import { ContinuousWriter, packingOnly } from './continuous-writer.ts'

/**
 * What a process does besides writing, by its generation: nothing, compact until it reaches a point and stay there, or compact
 * again and again. Later generations do the first or the last.
 */
const courses = ['none', 'round', 'copied', 'renamed', 'replaced', 'again'] as const

/**
 * A host's storage as a process that tests kill: `node store-process.js DIRECTORY GENERATION FIRST`. It prints acknowledged
 * numbers, but not before it is where it should be killed.
 */
if (isMainThread) {
  const [directory, generation, first] = [process.argv[2]!, Number(process.argv[3]), Number(process.argv[4])]
  const course = courses[generation] ?? (generation % 3 === 0 ? 'again' : 'none')
  const worker = new Worker(new URL(import.meta.url), { workerData: { directory, course } })
  await new Promise(resolve => worker.once('message', resolve))
  const store = LmdbStore.open({
    directory,
    thread: 0,
    generation,
    tableWriter: connectTableWriter(worker),
    segmentBytes: 200_000,
    sealAfterMs: course === 'none' ? 30 : 100
  })
  let acknowledged = ''
  let isThere = course === 'none' || course === 'again'
  worker.on('message', message => {
    if (message !== 'there') return
    isThere = true
    print()
  })
  const print = (): void => {
    if (!isThere) return
    // Waits if the test is too slow to read, where `writeSync` would throw.
    process.stdout.write(acknowledged)
    acknowledged = ''
  }
  // A compaction gives way to the table writer, so it would take long to get anywhere under full load.
  new ContinuousWriter(store, first, course === 'none' ? 64 : 2, number => {
    if (acknowledged === '') setImmediate(print)
    acknowledged += `${number}\n`
  })
} else {
  const { directory, course } = workerData as { directory: string; course: (typeof courses)[number] }
  const port = parentPort!
  const { writer } = await startTableWriter({ directory, ...packingOnly })
  let obeyed: (value?: unknown) => void = () => {}
  port.on('message', (request: TableWriterRequest | StoreOrder) =>
    typeof request === 'string' ? obeyed() : writer.handle(request, reply => port.postMessage(reply))
  )
  port.postMessage('ready')
  const options: CompactionOptions = {
    roundBytes: course === 'round' ? 1_000 : 200_000,
    stalled: why => console.error(why),
    tellStores: order => new Promise(resolve => ((obeyed = resolve), port.postMessage(order))),
    reached: point => point === course && new Promise(() => port.postMessage('there'))
  }
  await once(port, 'message')
  if (course !== 'none') for (;;) await writer.compact(options).done
}
