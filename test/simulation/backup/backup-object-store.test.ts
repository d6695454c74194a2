// test: own process
import { appendFileSync, promises, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import t, { type Test } from 'tap'
import { keyOfText } from '../../../model/key.ts'
import type { BackupDirectory } from '../../../ops/backup/backup-directory.ts'
import { planPrune, prune } from '../../../ops/backup/prune.ts'
import { VerifyRun } from '../../../ops/backup/verify-run.ts'
import { backupDirectory, BackupOperator } from './backup-rig.ts'
import { servingCluster } from '../serving-cluster.ts'

const [partitions, keys] = [8, 40]
const { cluster, client } = servingCluster({ seed: 341, hosts: 3, partitions })
for (let index = 0; index < keys; index++) client.put('h1', keyOfText('b', `k${index}`), 'x', undefined, { level: 'all' })
const operator = new BackupOperator(cluster)

/** The file system of this process can only create, read and delete files. It tears the next file that `tears` matches. */
const mount = { created: [] as string[], tears: undefined as RegExp | undefined }
const { open } = promises
const refuse = () => Promise.reject(Object.assign(new Error('function not implemented'), { code: 'ENOSYS' }))
Object.assign(promises, { rename: refuse, link: refuse, appendFile: refuse, chmod: refuse })
promises.open = async (path, flags, mode) => {
  if ((flags ?? 'r') === 'r') return open(path)
  if (flags !== 'wx') return refuse()
  const file = await open(path, flags, mode)
  mount.created.push(String(path))
  file.sync = file.datasync = async () => {
    // A flush uploads the object, which ends all writing.
    Object.assign(file, { write: refuse, writeFile: refuse, appendFile: refuse })
    if (mount.tears?.test(String(path)) !== true) return
    mount.tears = undefined
    await file.truncate(Math.floor(statSync(path).size / 2))
    throw new Error('the mount is gone')
  }
  return file
}
syncBuiltinESMExports()

async function checkWhole(t: Test, directory: BackupDirectory, cuts: number): Promise<void> {
  const ids = await directory.cuts()
  t.equal(ids.length, cuts)
  await new VerifyRun(directory, ({ what }) => void t.fail(what)).verify(ids, new AbortController().signal)
  for (const id of ids)
    t.equal(
      (await directory.manifest(id)).parts.reduce((sum, part) => sum + part.records, 0),
      keys
    )
}

t.test(
  'no rename, no append: three backups and a prune → whole cuts; a shared file is written again only if damaged',
  async t => {
    const directory = backupDirectory(t)
    const first = await operator.backUp(directory)
    const damaged = directory.segmentPath(first.parts.flatMap(part => part.segments)[0]!.hash)
    writeFileSync(damaged, Buffer.alloc(statSync(damaged).size))
    mount.created = []
    await operator.backUp(directory)
    await operator.backUp(directory, { isIncremental: true })
    t.same(
      mount.created.filter(path => path.endsWith('.seg')),
      [damaged]
    )
    t.same([await directory.journals(), await directory.unfinishedSegments()], [[], []])
    await checkWhole(t, directory, 3)
    await prune(directory, await planPrune(directory, 1))
    await checkWhole(t, directory, 1)
  }
)

t.test('no rename, no append: a file of each kind is torn → no cut; a resumed backup is whole, and so is a new one', async t => {
  for (const tears of [/unfinished-/, /\.seg$/, /\.3\.ndjson$/, /\.json\.unfinished$/, /\.json$/])
    for (const isResumed of [true, false]) {
      const directory = backupDirectory(t)
      mount.tears = tears
      await t.rejects(operator.backUp(directory, { inFlightMax: 1 }), /the mount is gone/, String(tears))
      t.same(await directory.cuts(), [])
      await operator.backUp(directory, { isResumed, isIncremental: true })
      await checkWhole(t, directory, 1)
    }
})

t.test(
  'a journal of an earlier release, in one file with a torn last line → resumed without reading a partition twice',
  async t => {
    const directory = backupDirectory(t)
    mount.tears = /\.5\.ndjson$/
    await t.rejects(operator.backUp(directory, { inFlightMax: 1 }))
    const files = await directory.journals()
    for (const path of files.slice(0, -1)) {
      appendFileSync(files.at(-1)!, readFileSync(path))
      rmSync(path)
    }
    let opened = 0
    operator.before = name => void (name === 'backup-open' && opened++)
    await operator.backUp(directory, { isResumed: true })
    t.equal(opened, partitions - 5)
    await checkWhole(t, directory, 1)
  }
)
