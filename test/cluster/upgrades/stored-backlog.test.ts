// test: own process, seconds 600
import t, { type Test } from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { clusterFileIn } from '../../../deploy/disk/cluster-file.ts'
import { openStore, type Store } from '../../../index.ts'
import { marksOf } from '../../../model/feed-marks.ts'
import { decodePosition, type FeedPosition } from '../../../model/feed-position.ts'
import { limits } from '../../../model/limits.ts'
import { backlogOf, pausedPosition } from './backlog.ts'
import { temporaryDirectory } from '../cluster-rig.ts'
import { lastRelease, libraryOf, unlessInHistory } from './earlier-build.ts'
import { program } from '../embedded/store-program.ts'

/** The last release that kept its lists of changes in memory, and saved them only when it stopped in order. */
const withListsInMemory = '9d752f60'
/** The first commit with stored lists, and with the present format of positions. */
const withStoredLists = 'a0a42512'
/** The first commit whose groups name their owner. Its lists also say whether their bucket was dropped. */
const withGroupOwners = '3d4dbf41'
/** The first commit whose positions have leads. */
const withLeads = '87d90209'
const skip = await unlessInHistory(withListsInMemory)
const patient = { timeoutMs: 30_000 }
const group = 'index'

/** Fills the bucket with keys that no consumer should get, and pauses a group and a single feed. @returns the feed's position */
async function pauseIn(store: Store): Promise<string> {
  const bucket = store.bucket('b')
  await Promise.all(Array.from({ length: 200 }, (_, at) => bucket.set(`k${at}`, 'old', patient)))
  return await pausedPosition(bucket, group)
}

async function runAndKill(t: Test, data: string, code: string): Promise<void> {
  const killed = program(t, data, `const bucket = store.bucket('b')\n${code}\nprocess.kill(process.pid, 'SIGKILL')`)
  t.same(await killed.ended, [null, 'SIGKILL'], killed.err)
}

/** Opens the directory, and checks that the position and the group get exactly these changes. */
async function checkBacklog(t: Test, data: string, since: string, changed: Readonly<Record<string, unknown>>): Promise<void> {
  await using store = await openStore({ data })
  t.strictSame(await backlogOf(store.bucket('b'), { since }, Object.keys(changed)), { gaps: [], changed }, 'the position')
  t.strictSame(await backlogOf(store.bucket('b'), { group }, Object.keys(changed)), { gaps: [], changed }, 'the group')
}

await t.test('openStore: killed twice with a backlog → a position and a group get that backlog, and no gap', async t => {
  const data = temporaryDirectory(t)
  await using first = await openStore({ data })
  const since = await pauseIn(first)
  await first.close()
  await runAndKill(t, data, `await bucket.set('k0', 'between'); await bucket.delete('k1'); await bucket.set('added', 'new')`)
  await runAndKill(t, data, `await bucket.set('k0', 'new'); await bucket.set('brief', 1, { ttl: 0.05 })`)
  const killedMs = Date.now()
  await until('the value has expired', () => Date.now() > killedMs + 50)
  await checkBacklog(t, data, since, { k0: 'new', k1: 'delete', added: 'new', brief: 'expire' })
})

await t.test('openStore: a group begins and works in a process that is killed → it then gets only its backlog', async t => {
  const data = temporaryDirectory(t)
  const code = `
    for (let at = 0; at < 200; at++) await bucket.set('k' + at, 'old')
    await bucket.changes({ group: '${group}' }).ready()
    await bucket.set('k0', 'new')
    await bucket.delete('k1')`
  await runAndKill(t, data, code)
  await using store = await openStore({ data })
  t.strictSame(await backlogOf(store.bucket('b'), { group }, ['k0', 'k1']), { gaps: [], changed: { k0: 'new', k1: 'delete' } })
})

await t.test('openStore: the feeds are reset in a process that is killed → a position and a group get a gap', async t => {
  const data = temporaryDirectory(t)
  await using first = await openStore({ data })
  await first.bucket('b').set('k', 'old', patient)
  const since = await pausedPosition(first.bucket('b'), group)
  await first.close()
  await runAndKill(t, data, `await store.admin('feeds-reset')`)
  await using store = await openStore({ data })
  for (const from of [{ since }, { group }]) {
    const { gaps, changed } = await backlogOf(store.bucket('b'), from, ['k'])
    t.strictSame([gaps.length, changed], [1, { k: 'old' }])
  }
})

for (const [commit, isKilled] of [
  [withListsInMemory, false],
  [withListsInMemory, true],
  [withStoredLists, true],
  [withGroupOwners, true],
  ['06064cdf', true],
  ['4711f044', true],
  ['62bc5e00', true],
  [lastRelease, true]
] as const) {
  const then = isKilled ? 'opened by this build and killed' : 'opened by this build'
  await t.test(
    `a backlog of ${commit}, ${then} → its position and group get what changed, and no gap`,
    { skip: await unlessInHistory(commit) },
    async t => {
      const data = temporaryDirectory(t)
      await using earlier = await (await libraryOf(commit)).openStore({ data })
      const since = await pauseIn(earlier)
      const bucket = earlier.bucket('b')
      await bucket.set('k0', 'new', patient)
      await bucket.delete('k1', patient)
      await bucket.set('k2', 'brief', { ttl: 0.05, ...patient })
      await until('the value has expired', async () => !(await bucket.has('k2', patient)))
      await bucket.set('k3', 'expires while the store is closed', { ttl: 1, ...patient })
      const expiresMs = Date.now() + 1_000
      await earlier.close()
      await until('the other value has expired', () => Date.now() > expiresMs)
      if (isKilled) await runAndKill(t, data, `await bucket.set('k4', 'later')`)
      await checkBacklog(t, data, since, {
        k0: 'new',
        k1: 'delete',
        k2: 'expire',
        k3: 'expire',
        ...(isKilled && { k4: 'later' })
      })
    }
  )
}

await t.test(
  `a bucket that ${withGroupOwners} has dropped → its position and group get the deletes`,
  { skip: await unlessInHistory(withGroupOwners) },
  async t => {
    const data = temporaryDirectory(t)
    await using earlier = await (await libraryOf(withGroupOwners)).openStore({ data })
    await earlier.bucket('b').set('k0', 'old', patient)
    const since = await pausedPosition(earlier.bucket('b'), group)
    await earlier.dropBucket('b')
    await earlier.close()
    await checkBacklog(t, data, since, { k0: 'delete' })
  }
)

await t.test(
  `a position of ${withLeads} with a lead → this build and 0.4.0 continue it, without a gap`,
  { skip: await unlessInHistory(withLeads) },
  async t => {
    const data = temporaryDirectory(t)
    // A directory that 0.4.0 has made is not packed, so that it can open it again.
    const release = await libraryOf('92f3f40d')
    await (await release.openStore({ data })).close()
    await using earlier = await (await libraryOf(withLeads)).openStore({ data })
    const bucket = earlier.bucket('b')
    let since = await pausedPosition(bucket, group)
    const between = Array.from({ length: limits.feedReadsMax + 10 }, (_, at) => `k${at}`)
    await bucket.set('ahead', 'old', patient)
    for (const key of between) await bucket.set(key, key, patient)
    await bucket.set('ahead', 'new', patient)
    for await (const change of bucket.changes({ since })) {
      since = change.position
      break
    }
    const { id } = clusterFileIn(data).load()!.cluster
    const marks = marksOf((decodePosition(since, `${id} b`) as FeedPosition).marks)
    t.ok(
      marks.all().some(mark => mark.kind === 'place' && marks.leadIn(mark.list) !== undefined),
      'it has a lead'
    )
    await earlier.close()

    for (const open of [openStore, release.openStore]) {
      await using store = await open({ data })
      const { gaps, changed } = await backlogOf(store.bucket('b'), { since }, between)
      t.strictSame([gaps, between.filter(key => changed[key] !== key)], [[], []])
    }
  }
)

await t.test(`${withListsInMemory} writes to a directory of this build → earlier positions get a gap`, { skip }, async t => {
  const data = temporaryDirectory(t)
  await using first = await openStore({ data, placement: 'spread' })
  const since = await pauseIn(first)
  await first.close()
  await using earlier = await (await libraryOf(withListsInMemory)).openStore({ data })
  await earlier.bucket('b').set('k0', 'unlisted', patient)
  await earlier.close()

  await using store = await openStore({ data })
  for (const from of [{ since }, { group }]) {
    const { gaps, changed } = await backlogOf(store.bucket('b'), from, ['k0'])
    t.same([gaps.length, changed['k0']], [1, 'unlisted'], Object.keys(from).join())
  }
})
