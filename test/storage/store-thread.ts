import { parentPort, workerData, type MessagePort } from 'node:worker_threads'
import { LmdbStore } from '../../storage/lmdb-store.ts'
import { connectTableWriter } from '../../storage/table/table-writer-protocol.ts'
import { ContinuousWriter } from './continuous-writer.ts'

/** A data thread that tests terminate. It writes continuously, and posts acknowledged numbers to its parent. */
const { directory, first, port } = workerData as { directory: string; first: number; port: MessagePort }
const tableWriter = connectTableWriter(port)
const store = LmdbStore.open({ directory, thread: 0, generation: 1, tableWriter, segmentBytes: 200_000, sealAfterMs: 30 })
new ContinuousWriter(store, first, 64, number => parentPort!.postMessage(number))
