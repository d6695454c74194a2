import { once } from 'node:events'
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads'
import type { CompactionOptions } from '../../storage/table/compaction.ts'
import { LmdbStore } from '../../storage/lmdb-store.ts'
import { connectTableWriter, type StoreOrder, type TableWriterRequest } from '../../storage/table/table-writer-protocol.ts'
import { startTableWriter } from '../../storage/table/table-writer.ts'
import { ContinuousWriter, packingOnly, writerPartitions } from './continuous-writer.ts'
import type { Course } from './killed-writer.ts'

/**
 * A host's storage as a process that tests kill: `node store-process.js DIRECTORY GENERATION FIRST WORK POINT`, with the words of
 * a `Course`. It prints acknowledged numbers, but not before it is where it should be killed.
 */
if (isMainThread) {
  const [directory, generation, first] = [process.argv[2]!, Number(process.argv[3]), Number(process.argv[4])]
  const [work, course] = process.argv.slice(5) as unknown as Course
  const worker = new Worker(new URL(import.meta.url), { workerData: { directory, work, course } })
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
  const { directory, work, course } = workerData as { directory: string; work: Course[0]; course: Course[1] }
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
  const division = { partitions: writerPartitions, restateVersion: () => Promise.resolve() }
  if (work === 'division') await writer.compact({ division, ...options }).done
  if (course !== 'none')
    for (let part = 0; ; part = (part + 1) % writerPartitions)
      await writer.compact({ part: work === 'table' ? undefined : part, ...options }).done
}
