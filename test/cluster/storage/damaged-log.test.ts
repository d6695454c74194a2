// test: own process, seconds 120
import { closeSync, openSync, readdirSync, readFileSync, rmSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { openSettings } from '../../../deploy/embedded/open-options.ts'
import { openStore } from '../../../deploy/embedded/open-store.ts'
import { useHost } from '../../../deploy/embedded/process-hosts.ts'
import { identityIn } from '../../../storage/directory/host-identity.ts'
import { temporaryDirectory } from '../cluster-rig.ts'

process.env['CARILLON_FAULTS'] = 'on'

t.test('embedded store: a thread dies with a damaged log → a new identity; reported until the file is removed', async t => {
  const data = temporaryDirectory(t)
  const options = { data, timeoutMs: 20_000 }
  const warnings = t.capture(process, 'emitWarning')
  const filesOf = (extension: string): string[] =>
    readdirSync(join(data, 'log')).flatMap(file => (file.endsWith(extension) ? join(data, 'log', file) : []))
  let store = await openStore(options)
  t.teardown(() => store.close())
  const { thread, release } = await useHost(openSettings(options))
  const before = identityIn(data)!
  const rooms = store.bucket('rooms')
  await rooms.configure({ type: 'consistent' })
  await rooms.set('attic', 'vacant')
  const feed = rooms.changes()
  await feed.ready()
  const since = feed.position
  await feed.return()
  // A segment that has just begun is not sealed for some seconds.
  const known = filesOf('.log')
  const newSegment = () => filesOf('.log').find(path => !known.includes(path))
  await until('a segment begins', () => rooms.set('hall', 0).then(() => newSegment() !== undefined), 30_000)
  await rooms.set('attic', 'booked')
  await rooms.set('cellar', 'flooded')
  const fd = openSync(newSegment()!, 'r+')
  writeSync(fd, 'c', readFileSync(fd).indexOf('booked'))
  closeSync(fd)
  thread.tell({ kind: 'fault', thread: 'data-0', fault: { kind: 'exit' } })
  await release()
  await until('the log is recovered', () => filesOf('.damaged').length > 0, 30_000)
  const after = identityIn(data)!
  t.not(after.uid, before.uid)
  await until(
    'the store serves',
    () =>
      rooms.set('hall', 1).then(
        () => true,
        () => false
      ),
    60_000
  )
  t.ok(JSON.stringify(await store.admin('cluster', {})).includes(String(after.uid)), 'the threads use it')
  t.same([(await rooms.get('attic'))?.value, (await rooms.get('cellar'))?.value], ['vacant', 'flooded'])
  let hasGap = false
  for await (const { key } of rooms.changes({ since, onGap: () => void (hasGap = true) })) if (key === 'cellar') break
  t.ok(hasGap, 'a feed gets a gap, and then the value after the hole')

  const signs = async () => [
    warnings().some(({ args }) => String(args[0]).includes('the commit log was damaged')),
    JSON.stringify(await store.admin('findings', {})).includes('log_damaged'),
    /carillon_log_damaged_files\S* 1/.test(JSON.stringify(await store.admin('metrics', {})))
  ]
  t.same(await signs(), [true, true, true])
  await store.close()
  store = await openStore(options)
  t.same(await signs(), [true, true, true], 'also in the next run')
  t.equal(identityIn(data)!.uid, after.uid, 'which keeps the identity')
  rmSync(filesOf('.damaged')[0]!)
  await until('nothing is reported', async () => !(await signs()).includes(true), 30_000)
})
