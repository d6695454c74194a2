import { join } from 'node:path'
import type { Test } from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { connect } from '../../../api/client/client.ts'
import { TargetCluster } from '../../../bench/targets/target-cluster.ts'
import type { TargetHost } from '../../../bench/targets/target-host.ts'
import {
  wireOfGroupsAndRanges,
  wireOfJobs,
  wireOfParcels,
  wireOfResizes,
  wireOfUsers,
  wireRange
} from '../../../model/wire-version.ts'
import { carillonPath } from '../../../deploy/host-process.ts'
import { fits } from '../../patterns.ts'
import { pauseLoad, temporaryDirectory } from '../cluster-rig.ts'
import { buildOf, lastRelease, libraryOf, unlessInHistory } from './earlier-build.ts'
import { followTogether, pauseConsumers } from './mixed-feeds.ts'
import { runJobsTogether } from './mixed-jobs.ts'
import { checkListings } from './mixed-listings.ts'

interface Release {
  readonly commit: string
  /** Latest version of the wire protocol that it supports. */
  readonly wire: number
  /** Token of the cluster; missing: it needs none. */
  readonly token?: string
}

interface ClusterView {
  readonly wire: number
}

interface Explanation {
  readonly agree: boolean
  readonly preference: readonly { readonly found: boolean }[]
}

const writers = 3
const timeoutMs = 30_000
const writesBetween = 30
/** Long enough for hosts of this release to store and send it deflated. */
const filling = ' some words'.repeat(60)

export async function testUpgrade(parent: Test, { commit, wire, token = '' }: Release): Promise<void> {
  await parent.test(
    `I30: 3 hosts of release ${commit} under load are upgraded one by one, one goes back in between → no upgraded host fails a request, no write is lost, no consumer gets a gap${token === '' ? '' : ', and its token goes on working as an admin’s'}`,
    { skip: await unlessInHistory(commit) },
    async t => {
      const folder = temporaryDirectory(t)
      const before = await buildOf(commit)
      const cluster = await TargetCluster.start(join(folder, 'data'), 3, undefined, before, token, { CARILLON_PARTITIONS: '32' })
      t.teardown(() => cluster.stop())
      const [first, second, third] = cluster.hosts as [TargetHost, TargetHost, TargetHost]
      const ask = async <T>(host: TargetHost, path: string): Promise<T> => (await host.ask(path)).json() as Promise<T>
      const shown = (host: TargetHost) => ask<ClusterView>(host, '/api/v1/cluster')
      /** At every host: the token is an admin's, and a request without one is refused. */
      const checkToken = async (): Promise<void> => {
        if (token === '') return
        for (const host of cluster.hosts) {
          const headers = { authorization: 'Bearer guess' }
          t.equal((await host.ask('/api/v1/cluster', { headers })).status, 401, `${host.name}, another token`)
          t.equal((await host.ask('/api/v1/buckets/mixed')).status, 200, `${host.name}, the token`)
          if (host.program === carillonPath) fits(t, await ask(host, '/api/v1/access'), { user: null, role: 'admin' })
        }
      }
      const addUser = async (): Promise<readonly [status: number, text: string]> => {
        const user = { user: 'shop', role: 'reader', grants: ['mixed'] }
        const headers = { 'content-type': 'application/json' }
        const reply = await first.ask('/api/v1/users', { method: 'POST', headers, body: JSON.stringify(user) })
        return [reply.status, await reply.text()]
      }
      t.equal((await shown(first)).wire, wire, 'the hosts run that release')

      const access = { servers: cluster.servers, ...(token === '' ? {} : { token }) }
      const store = await connect(access)
      const hasGroups = wire >= wireOfGroupsAndRanges
      const earlierStore = await (await libraryOf(hasGroups ? commit : lastRelease)).connect(access)
      t.teardown(() => Promise.all([store.close(), earlierStore.close()]))
      const bucket = store.bucket<string>('mixed')
      const acknowledged = new Map<string, string | undefined>()
      /** The last stopped host of a release that may end without answering its last writes. */
      let endedEarlier: string | undefined
      const failures: string[] = []
      const followers = hasGroups ? [store, earlierStore] : []
      const haveArrived = await followTogether(followers, 'mixed', text => failures.push(text))
      const resumePaused = hasGroups ? await pauseConsumers(earlierStore, 'mixed') : undefined
      const stop = new AbortController()
      t.teardown(() => stop.abort())
      const checkJobs =
        wire >= wireOfJobs ? await runJobsTogether(earlierStore, store, stop.signal, text => failures.push(text)) : undefined
      const load = Array.from({ length: writers }, async (_, writer) => {
        const own = (writer === 0 ? earlierStore : store).bucket<string>('mixed')
        for (let turn = 0; !stop.signal.aborted; turn++, await pauseLoad()) {
          const key = `k-${writer}-${turn % 200}`
          const value = `${writer} ${turn}${filling}`
          try {
            const found = await own.get(key, { timeoutMs })
            if (found?.value !== acknowledged.get(key))
              failures.push(`${key}: read ${found?.value}, not ${acknowledged.get(key)}`)
            await own.put(key, value, { timeoutMs, ...(found === undefined ? {} : { context: found.context }) })
            acknowledged.set(key, value)
          } catch (error) {
            if (endedEarlier === undefined || !String(error).includes(` ${endedEarlier}.`))
              failures.push(`${key}: ${String(error)}`)
            else acknowledged.set(key, (await bucket.get(key, { timeoutMs }))?.value)
          }
          writes++
        }
      })
      /** Counts up in a bucket of a type, by both clients in turn. */
      const count = async (type: 'counter' | 'consistent'): Promise<void> => {
        await store.admin('bucket-set', { bucket: type, properties: { type } }, { timeoutMs })
        for (let turn = 0; !stop.signal.aborted; turn++, await pauseLoad()) {
          const own = (turn % 2 === 0 ? earlierStore : store).bucket<number>(type)
          const value = (await own.get('count', { timeoutMs }))?.value ?? 0
          if (value !== turn) throw new Error(`read ${value}, not ${turn}`)
          await (type === 'counter'
            ? own.apply('count', { increment: 1 }, { timeoutMs })
            : own.set('count', turn + 1, { timeoutMs }))
        }
      }
      if (wire >= wireOfParcels)
        for (const type of ['counter', 'consistent'] as const)
          load.push(count(type).catch(error => void failures.push(`${type}: ${String(error)}`)))
      let writes = 0
      const untilMoreWrites = async (): Promise<void> => {
        const from = writes
        await until('the load continues', () => writes >= from + writesBetween, 60_000)
      }
      const restartWith = async (host: TargetHost, program: string): Promise<void> => {
        endedEarlier = host.program === before && wire < wireOfParcels ? host.name : undefined
        await host.stop()
        host.program = program
        host.start()
        await cluster.ready()
        await untilMoreWrites()
        await checkToken()
      }
      /** The load overwrites its keys, which would hide a missed change. */
      const writeOnce = async (key: string): Promise<void> => {
        await bucket.put(key, key, { timeoutMs })
        acknowledged.set(key, key)
      }
      await untilMoreWrites()
      await writeOnce('none-upgraded')
      await restartWith(first, carillonPath)
      await checkListings(t, [store, earlierStore], wire)
      t.equal((await shown(first)).wire, wire, 'an upgraded host uses the wire version of the others')
      await writeOnce('one-upgraded')
      await restartWith(second, carillonPath)
      await writeOnce('two-upgraded')
      await restartWith(first, before)
      await writeOnce('one-back')
      await restartWith(first, carillonPath)
      if (token !== '' && wire < wireOfUsers) fits(t, await addUser(), [400, /upgrade all hosts first/])
      const resize = { method: 'PUT', headers: { 'content-type': 'application/json' }, body: '{"n":2}' }
      if (wire < wireOfResizes)
        t.match(await (await first.ask('/api/v1/buckets/mixed', resize)).text(), /cannot change its n: upgrade all hosts first/)
      await restartWith(third, carillonPath)
      stop.abort()
      await Promise.all(load)
      await until('consumers of both releases have the last values', () => haveArrived([...acknowledged.values()]), 60_000)
      for (const host of cluster.hosts)
        await until(`${host.name} uses the newest wire version`, async () => (await shown(host)).wire === wireRange.most, 30_000)
      await checkListings(t, [store, earlierStore], wireRange.most)
      await resumePaused?.(t, store, acknowledged)
      await checkJobs?.(t)
      t.same(failures, [])
      if (token !== '') {
        const [status, text] = await addUser()
        t.equal(status, 201, text)
        const added = JSON.parse(text) as { token: string; unconfirmed: string[] }
        t.same(added.unconfirmed, [])
        const headers = { authorization: `Bearer ${added.token}` }
        const { status: asUser } = await third.ask('/api/v1/buckets/mixed/keys/k-0-0', { headers })
        t.equal(asUser, 200, 'another host lets the new user in')
      }

      await cluster.compareReplicas()
      const mismatches: string[] = []
      for (const [key, value] of acknowledged) {
        const { preference, agree } = await ask<Explanation>(second, `/api/v1/explain/mixed/${key}`)
        const found = (await bucket.get(key, { r: 3, timeoutMs }))?.value
        if (found !== value || !agree || preference.filter(each => each.found).length < 3)
          mismatches.push(`${key}: ${found}, not ${value}`)
      }
      t.same(mismatches, [], `all ${acknowledged.size} keys have their last acknowledged value on three hosts`)
    }
  )
}
