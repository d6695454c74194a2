// test: slow, seconds 300
import { randomBytes } from 'node:crypto'
import {
  chmodSync,
  chownSync,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync
} from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import { clusterFileIn } from '../../deploy/disk/cluster-file.ts'
import { NeededKeys } from '../../deploy/disk/host-encryption.ts'
import { AbortError, BadRequest, openStore, Unavailable } from '../../index.ts'
import { withState } from '../../model/membership/membership.ts'
import { unlessChangingOwners } from '../abilities.ts'
import { browserPath, openBrowser, visit } from '../browser/browser-rig.ts'
import { temporaryDirectory } from '../cluster/cluster-rig.ts'
import { fits, including } from '../patterns.ts'
import { run, TestTerminal } from './test-terminal.ts'

const newKey = (): string => randomBytes(32).toString('base64')
const large = 'x'.repeat(30_000)

async function carillon(data: string, words: readonly string[], storageKeys = '') {
  const terminal = new TestTerminal(undefined, undefined, { storageKeys, servers: 'not an address' })
  return { status: await run(terminal, ...words, '--data', data), out: terminal.out, err: terminal.err }
}

function filesIn(directory: string): string[] {
  return readdirSync(directory).map(name => `${name} ${statSync(join(directory, name)).mtimeMs}`)
}

t.test('--data: no store there, or options for a cluster → refused, and nothing is created', async t => {
  const root = temporaryDirectory(t)
  const typo = join(root, 'typo')
  for (const words of [['get', 'a'], ['delete', 'a'], ['export'], ['status'], ['console'], ['backup', join(root, 'cuts')]])
    fits(t, await carillon(typo, words), { status: 1, err: /typo does not exist/ }, words[0])
  for (const flag of ['--servers', '--token', '--cluster'])
    fits(t, await carillon(typo, ['set', 'a', '1', flag, 'localhost']), { status: 2, err: /cannot be used with/ })
  fits(t, await carillon('', ['set', 'a', '1']), { status: 2, err: /--data is empty/ })
  fits(t, await carillon(typo, ['leave', 'a']), { status: 2, err: /unknown option/ })
  fits(t, await carillon(typo, ['set', 'a', '1'], 'short'), { status: 1, err: /key 1 .* is invalid.*\n$/ })
  t.equal(await run(new TestTerminal(), 'get', 'a', '--pair-bytes-max', '5'), 2)
  t.equal(await run(new TestTerminal(), 'console'), 2)
  writeFileSync(join(root, 'notes'), '')
  fits(t, await carillon(root, ['set', 'a', '1']), { status: 1, err: /other files, but no store/ })
  fits(t, await carillon(join(root, 'notes'), ['set', 'a', '1']), { status: 1, err: /is a file/ })
  t.same(readdirSync(root), ['notes'])
})

t.test('--data: an encrypted store with a higher size limit', async t => {
  const root = temporaryDirectory(t)
  const [data, cuts, copy] = [join(root, 'app'), join(root, 'cuts'), join(root, 'copy')]
  const options = { data, storageKeys: newKey(), pairBytesMax: 40_000, timeoutMs: 30_000 }

  await t.test('open and not shared → commands are refused; store.backup makes a cut, unless it is ended', async t => {
    const store = await openStore(options)
    t.teardown(() => store.close())
    // A restore writes such values as a client would, so the size limit applies.
    await store.bucket('default').configure({ type: 'consistent' })
    await store.bucket('default').set('large', large)
    fits(t, await carillon(data, ['delete', 'large']), { status: 1, err: /in use .* shared: true.*--servers/ })
    await t.rejects(store.backup(''), BadRequest)
    await t.rejects(store.backup(join(data, 'host-name')), BadRequest)
    await t.rejects(store.backup(cuts, { signal: AbortSignal.abort() }), AbortError)
    const { id, records, notes } = await store.backup(cuts, { incremental: true })
    t.same([records, notes], [1, ['there is no earlier backup of this cluster: reading all records']])
    const ended = t.rejects(store.backup(cuts), Unavailable)
    await until('the second backup has begun', () => readdirSync(join(cuts, 'unfinished')).length > 0)
    await store.close()
    await ended
    t.same(readdirSync(join(cuts, 'cuts')), [`${id}.json`])
  })

  await t.test('restore → creates a store, but not in a dry run', async t => {
    fits(t, await carillon(copy, ['restore', cuts, '--dry-run']), { status: 1 })
    t.notOk(existsSync(copy))
    fits(t, await carillon(copy, ['restore', cuts]), { status: 0, err: /created a new store/ })
  })

  await t.test('a plain store of an earlier release, and keys in the environment → its program can still open it', async t => {
    const renamed = () => readdirSync(copy).filter(name => name.endsWith('.state'))
    t.not(renamed().length, 0)
    for (const name of renamed()) renameSync(join(copy, name), join(copy, name.replace('.state', '.json')))
    fits(t, await carillon(copy, ['get', 'large'], newKey()), { status: 0, out: including(large), err: /is not encrypted/ })
    t.same(new NeededKeys(copy).newestFirst, [])
    t.same(renamed(), [])
  })

  await t.test('the directory of a member, or of a host that has not joined yet → refused, and untouched', async t => {
    const file = clusterFileIn(copy)
    const state = file.load()!
    const self = state.members[0]!
    for (const prepare of [
      () => file.save({ ...state, members: [self, { ...self, uid: self.uid ^ 1, name: 'other' }] }),
      () => file.save({ ...state, members: [withState(self, 'joining')] }),
      () => ['cluster.json', 'host-name'].map(name => rmSync(join(copy, name)))
    ]) {
      prepare()
      const before = filesIn(copy)
      fits(t, await carillon(copy, ['set', 'a', '1']), { status: 1, err: /host of a cluster.*--servers/ })
      t.same(filesIn(copy), before)
    }
  })

  await t.test('another user’s store → refused, even for root', { skip: unlessChangingOwners() }, async t => {
    const [own, volume] = [join(root, 'own'), join(root, 'volume')]
    mkdirSync(own)
    cpSync(join(data, 'identity.state'), join(volume, 'identity.state'))
    chmodSync(volume, 0o777)
    for (const path of [own, join(volume, 'identity.state')]) chownSync(path, 4_242, 4_242)
    for (const path of [own, volume]) fits(t, await carillon(path, ['set', 'a', '1']), { status: 1, err: /belongs to user 4242/ })
    t.same([readdirSync(own), readdirSync(volume)], [[], ['identity.state']])
  })

  await t.test('closed → a command needs the key, ignores other keys, and has the program’s limit', async t => {
    fits(t, await carillon(data, ['get', 'large'], newKey()), { status: 1, err: /is encrypted.*--storage-keys-file/ })
    const keys = `${newKey()},${options.storageKeys}`
    fits(t, await carillon(data, ['set', 'second', `"${large}"`], keys), { status: 0 })
    t.equal(new NeededKeys(data).newestFirst.length, 1)
  })

  await t.test('shared and running', async t => {
    const store = await openStore({ ...options, shared: true })
    t.teardown(() => store.close())
    const valueOf = async (key: string) => (await store.bucket('default').get(key))?.value

    await t.test('commands → need no key, and see what the program sees', async t => {
      t.equal(await valueOf('second'), large)
      fits(t, await carillon(data, ['set', 'third', '3']), { status: 0 })
      t.equal(await valueOf('third'), 3)
      fits(t, await carillon(data, ['set', 'third', large + large]), { status: 1, err: /limit 40000/ })
      fits(t, await carillon(data, ['status']), { status: 0, out: /1 of 1 up/ })
      const doctor = await carillon(data, ['doctor'])
      t.notMatch(doctor.out, /add .*hosts/)
      t.equal(/^warning .*Node [\d.]+ is outdated/m.test(doctor.out), process.version.startsWith('v20.'))
      fits(t, await carillon(data, ['backup', cuts, '--incremental']), { status: 0, out: /3 records.*; 2 read/ })
    })

    await t.test('groups and locks → show the program’s; a reset or removal needs a yes', async t => {
      await store.lock('nightly', { ttl: 600 })
      t.match((await carillon(data, ['locks'])).out, new RegExp(`nightly +[\\w.-]+:${process.pid}:`))
      const jobs = store.bucket('jobs')
      const groups = (...words: string[]) => carillon(data, ['groups', ...words, '-b', 'jobs'])
      const feed = jobs.changes({ group: 'mail' })
      await feed.ready()
      void feed.next()
      fits(t, await groups('remove', 'mail', '-y'), { status: 1, err: /consumer/ })
      await feed.return()
      for (const key of ['a', 'b', 'c']) await jobs.set(key, 1)
      fits(t, await groups('reset', 'mail', '--to', 'now'), { status: 1, err: /never receive.*was not reset/s })
      fits(t, await groups('reset', 'mail', '--to', 'soon', '-y'), { status: 1, err: /position/ })
      t.match((await groups()).out, /mail +jobs +no consumers +0 +3 /)
      const series = 'carillon_group_behind_changes{bucket="jobs",group="mail"} 3\n'
      await until('the metrics show it', async () => String(await store.admin('metrics')).includes(series))
      fits(t, await groups('reset', 'mail', '--to', 'now', '-y'), { status: 0 })
      fits(t, JSON.parse((await groups('--json')).out), { groups: [{ group: 'mail', behind: 0 }] })
      fits(t, await groups('remove', 'mail', '-y'), { status: 0, out: 'the group mail of jobs was removed\n' })
      t.equal((await groups()).out, 'no groups\n')
    })

    await t.test(
      'groups: a consumer fails on two keys → the list names them, and each can be skipped as it is shown',
      async t => {
        const letters = store.bucket('letters')
        const groups = (...words: string[]) => carillon(data, ['groups', ...words, '-b', 'letters'])
        for (const key of ['bad', Uint8Array.of(255)]) {
          const feed = letters.changes({ group: 'mail' })
          await feed.ready()
          await letters.set(key, 1)
          for await (const change of feed) if (typeof change.key === typeof key) break
          const shown = typeof key === 'string' ? key : 'base64:/w=='
          t.match((await groups()).out, new RegExp(`mail +letters +failing [^]*\\nmail +letters +${shown} +1 `))
          fits(t, await groups('skip', 'mail', shown), { status: 1, err: /never receive that change.*was not skipped/s })
          fits(t, await groups('skip', 'mail', 'other', '-y'), { status: 1, err: /fail/ })
          const { status, out } = await groups('skip', 'mail', shown, '-y')
          t.same([status, out], [0, `the failing change of ${shown} in the group mail of letters was skipped\n`])
        }
        t.match((await groups()).out, /mail +letters +no consumers +0 +0\n$/)
      }
    )

    await t.test('console → serves on loopback, only with the token of its link, until it is interrupted', async t => {
      const terminal = new TestTerminal()
      const status = run(terminal, 'console', '--data', data, '--json')
      t.teardown(() => terminal.interrupt())
      await until('the link is printed', () => terminal.out !== '', 60_000)
      const { url, http, token } = JSON.parse(terminal.out) as Record<'url' | 'http' | 'token', string>
      t.match(http, /^http:\/\/127\.0\.0\.1:\d+$/)
      const put = async (secret: string) => {
        const headers = { authorization: `Bearer ${secret}`, 'content-type': 'application/json' }
        return await fetch(`${http}/api/v1/buckets/default/keys/web?timeout=30000`, {
          method: 'PUT',
          headers,
          body: `"${large}"`
        })
      }
      t.equal((await fetch(`${http}/api/v1/store/third`)).status, 401)
      t.equal((await put('wrong')).status, 401)
      t.ok((await put(token)).ok)
      t.equal(await valueOf('web'), large)
      fits(t, await carillon(data, ['console', '--port', new URL(http).port]), { status: 1, err: /cannot listen/ })
      const browser = browserPath()
      await t.test('its link → logs in; no pages for clusters', { skip: !browser && 'no chromium is installed' }, async t => {
        const page = await (await openBrowser(t, browser!))(url)
        await page.getByRole('heading', { name: 'The store is up' }).waitFor()
        t.notMatch(page.url(), token)
        const pages = page.getByRole('navigation', { name: 'Pages' }).getByRole('link')
        await pages.getByText('Log').waitFor()
        t.same(await pages.allInnerTexts(), ['Overview', 'Load', 'Data', 'Jobs', 'Groups and locks', 'Actors', 'Log'])
        await visit(page, 'Data')
        await page.getByText(/^Requests are counted for the busiest buckets/).waitFor()
        t.equal(await page.getByRole('columnheader', { name: 'Replicas' }).count(), 0)
      })
      terminal.interrupt()
      t.equal(await status, 0)
      t.equal(await valueOf('third'), 3)
    })
  })
})
