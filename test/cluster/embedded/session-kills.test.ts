// test: soak, seconds 1500
import { promisify } from 'node:util'
import t from 'tap'
import SessionStore from '../../../api/adapters/express-session.ts'
import { connect } from '../../../api/client/client.ts'
import { isTemporaryError } from '../../../api/requests/errors.ts'
import { until } from '../../../bench/targets/waiting.ts'
import { inject, startCluster } from '../cluster-rig.ts'

const kills = 25
const users = 64
const patienceMs = 120_000

async function insist<T>(what: string, call: () => Promise<T>): Promise<T> {
  let result: T | undefined
  const succeeds = async (): Promise<boolean> => {
    try {
      result = await call()
      return true
    } catch (error) {
      if (!isTemporaryError(error)) throw error
      return false
    }
  }
  await until(what, succeeds, patienceMs)
  return result as T
}

await t.test(
  `express-session: saves without a pause, ${kills} kills, logouts while the host is away → no session returns`,
  async t => {
    const cluster = await startCluster(t, { settings: { partitions: 256 } })
    const store = await connect({ servers: cluster.servers })
    t.teardown(() => store.close())
    const sessions = new SessionStore({ store })
    const load = promisify(sessions.load.bind(sessions))
    const figures = { saved: 0, failed: 0, turnedUp: 0 }
    const moreSaves = (count: number) => {
      const enough = figures.saved + count
      return until(`${count} more saves succeed`, () => figures.saved >= enough, patienceMs)
    }

    for (let kill = 0; kill < kills; kill++) {
      const ids = Array.from({ length: users }, (_, at) => `${kill}-${at}`)
      const forAll = <T>(what: string, call: (id: string) => Promise<T>) =>
        Promise.all(ids.map(id => insist(what, () => call(id))))
      await forAll('a login', id => sessions.set(id, { cookie: { originalMaxAge: null }, visits: 0 }))
      const loaded = await forAll('a load', id => load(id))
      const stop = new AbortController()
      const saving = loaded.map(async (session, at) => {
        while (!stop.signal.aborted) {
          session!.visits++
          await sessions.set(ids[at]!, session!).then(
            () => figures.saved++,
            () => figures.failed++
          )
        }
      })
      await moreSaves(10 * users)

      const { name } = cluster.hosts[kill % cluster.hosts.length]!
      const killed = cluster.processOf(name)!
      // A kill alone seldom falls between the logging of a write and the sending of its copies.
      inject(cluster, name, 'data-0', { kind: 'mute', isMute: true })
      await moreSaves(users)
      killed.kill('SIGKILL')
      stop.abort()
      // The cluster restarts the host at once, but it has to stay away until the users have logged out.
      await until(`${name} is restarted`, () => (cluster.processOf(name) ?? killed) !== killed, patienceMs)
      cluster.processOf(name)!.kill('SIGSTOP')
      await Promise.all(saving)
      await forAll('a logout', id => sessions.destroy(id))
      cluster.processOf(name)!.kill('SIGCONT')

      // A read of all owners also repairs them.
      const stored = await forAll('a read of all owners', id =>
        store.bucket('sessions').has(`sess:${id}`, { consistency: 'all' })
      )
      figures.turnedUp += stored.filter(Boolean).length
      t.strictSame((await forAll('a get', id => sessions.get(id))).filter(Boolean), [], `kill ${kill + 1}`)
    }
    t.strictSame(await insist('a listing', () => sessions.all()), [])
    t.ok(figures.turnedUp > 0, `failed saves have turned up: ${JSON.stringify(figures)}`)
  }
)
