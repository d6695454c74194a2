import { EventEmitter } from 'node:events'
import { renameSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import { LmdbStore } from '../../storage/lmdb-store.ts'
import { connectTableWriter } from '../../storage/table/table-writer-protocol.ts'
import { startTableWriter } from '../../storage/table/table-writer.ts'
import { temporaryDirectory } from '../cluster/cluster-rig.ts'

t.test(
  'store: a compaction ends while the directory is away → the reopening and later replies wait until it is back',
  async t => {
    const top = temporaryDirectory(t)
    const [directory, away] = [join(top, 'data'), join(top, 'away')]
    const { writer } = await startTableWriter({ directory, generation: 1 })
    const sent: unknown[] = []
    const port = Object.assign(new EventEmitter(), { postMessage: (message: unknown) => void sent.push(message) })
    const tableWriter = connectTableWriter(port)
    const store = LmdbStore.open({ directory, generation: 1, thread: 0, tableWriter })
    let replies = 0
    tableWriter.recount(0, () => replies++)
    renameSync(directory, away)
    port.emit('message', 'reopen')
    port.emit('message', { kind: 'recounted', id: 1 })
    t.equal(replies, 0)
    renameSync(away, directory)
    await until('it has reopened', () => sent.includes('reopen'))
    t.equal(replies, 1)
    await store.close()
    await writer.close()
  }
)
