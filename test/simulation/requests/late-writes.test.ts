import session, { type SessionData } from 'express-session'
import t from 'tap'
import SessionStore from '../../../api/adapters/express-session.ts'
import { KeyvCarillon } from '../../../api/adapters/keyv.ts'
import type { Store } from '../../../api/client/store.ts'
import { ClientProcess } from '../../../simulation/programs/client-process.ts'
import { ProgramWorld } from '../../../simulation/programs/program-world.ts'
import { rejectsWith } from '../../patterns.ts'

/** Enough for each host to be the first owner of some. */
const ids = Array.from({ length: 12 }, (_, at) => `id-${at}`)
const forAll = <T>(call: (id: string) => Promise<T>): Promise<T[]> => Promise.all(ids.map(call))
const data = { cookie: { originalMaxAge: null }, visits: 1 }
/** Longer than the pause between two purges. */
const settleMs = 25_000

function inCluster(script: (world: ProgramWorld, store: Store) => Promise<void>): Promise<void> {
  const world = new ProgramWorld({ seed: 1, hosts: 3, threads: 1 }, 'sessions')
  for (const host of world.hosts) world.cluster.start(host)
  return world.run(
    world.pause(8_000).then(async () => {
      const { store } = new ClientProcess(world, 'app')
      await world.pause(500)
      await script(world, store)
    })
  )
}

/** Kills h1 after it has stored its share of the writes, and before their copies have left it. */
async function killDuring(world: ProgramWorld, writes: readonly ((id: string) => Promise<unknown>)[]): Promise<void> {
  const { cluster } = world
  cluster.network.intercept((from, { message }) => from.startsWith('h1.') && /^(replicate|vote)/.test(message.kind))
  const calls = []
  for (const id of ids) {
    calls.push(Promise.allSettled(writes.map(write => write(id))))
    await world.pause(1)
  }
  await world.pause(20)
  cluster.kill('h1', false)
  cluster.network.intercept(undefined)
  await Promise.all(calls)
  await world.pause(5_000)
}

async function returnLate(world: ProgramWorld): Promise<void> {
  await world.pause(settleMs)
  world.cluster.start('h1')
  await world.pause(settleMs)
}

for (const properties of [{}, { resolver: 'last-write-wins' }, { type: 'consistent' }] as const)
  t.test(`express-session in ${JSON.stringify(properties)}: a failed save turns up after the logout → no session returns`, t =>
    inCluster(async (world, store) => {
      const bucket = store.bucket('sessions')
      const isPlain = Object.keys(properties).length === 0
      if (!isPlain) await bucket.configure(properties)
      await world.pause(2_000)
      const adapter = (prefix: string) => new SessionStore({ store, prefix })
      const ended = {
        destroyed: adapter('destroyed'),
        cleared: adapter('cleared'),
        expired: adapter('expired'),
        unborn: adapter('unborn'),
        compared: adapter('compared')
      }
      const { destroyed, cleared, expired, unborn, compared } = ended
      const [touched, kept] = [adapter('touched'), adapter('kept')]
      const saveIn = (sessions: SessionStore) => (id: string) =>
        sessions.set(id, sessions.createSession({ sessionID: id } as never, { ...data, visits: 2 }))
      const begun = new Map<string, SessionData>(
        ids.map(id => [id, Reflect.construct(session.Session, [{ sessionID: id }, data])])
      )
      const logIn = (id: string) => unborn.set(id, begun.get(id)!)
      for (const sessions of [destroyed, cleared, touched, kept, compared]) await forAll(id => sessions.set(id, data))
      await forAll(id => bucket.set(`expired${id}`, data, { ttl: 2 }))

      const saves = [destroyed, cleared, expired, kept].map(saveIn)
      await killDuring(world, [...saves, logIn, id => touched.touch(id, data), id => compared.compareAndSet(id, id, data)])
      for (const sessions of [destroyed, expired, unborn, touched, compared]) await forAll(id => sessions.destroy(id))
      // If the last write wins, a clear outranks only what it has found: see docs/adapters.md.
      if ('resolver' in properties) await forAll(id => cleared.destroy(id))
      else await world.insist('clear', () => cleared.clear())
      await returnLate(world)

      if (isPlain) {
        for (const name of Object.keys(ended))
          t.ok((await forAll(id => bucket.has(name + id))).includes(true), `${name}: failed saves have turned up`)
        await forAll(logIn)
      }
      for (const [name, sessions] of Object.entries({ touched, ...ended })) {
        await forAll(id => sessions.touch(id, data))
        await forAll(saveIn(sessions))
        await forAll(id => rejectsWith(t, sessions.compareAndSet(id, id, data), { code: 'ENOENT' }))
        const found = (await forAll(id => sessions.get(id))).filter(Boolean)
        t.strictSame([found, await sessions.all(), await sessions.length()], [[], [], 0], name)
      }
      t.equal(await kept.length(), ids.length)
      await forAll(id => destroyed.set(id, data))
      t.equal((await forAll(id => destroyed.get(id))).filter(Boolean).length, ids.length, 'a program may use an id again')
    })
  )

t.test('Keyv: a failed set or delete turns up late → it undoes no later delete, clear or set', t =>
  inCluster(async (world, store) => {
    const cache = (bucket: string) => new KeyvCarillon(store, { bucket })
    const names = ['deleted', 'unborn', 'cleared', 'replaced']
    for (const name of ['deleted', 'cleared', 'replaced', 'refilled']) await forAll(id => cache(name).set(id, 'old'))
    await killDuring(world, [
      ...names.map(name => (id: string) => cache(name).set(id, 'stale')),
      id => cache('refilled').delete(id)
    ])
    for (const name of ['deleted', 'unborn']) await forAll(id => cache(name).delete(id))
    for (const name of ['replaced', 'refilled']) await forAll(id => cache(name).set(id, 'new'))
    await world.insist('clear', () => cache('cleared').clear())
    await returnLate(world)

    for (const name of ['deleted', 'unborn', 'cleared']) {
      t.ok((await forAll(id => store.bucket(name).has(`:${id}`))).includes(true), `${name}: failed sets have turned up`)
      t.strictSame((await cache(name).getMany(ids)).filter(Boolean), [], name)
      t.equal((await cache(name).iterator().next()).done, true)
    }
    for (const name of ['replaced', 'refilled']) t.strictSame([...new Set(await cache(name).getMany(ids))], ['new'], name)
  })
)

t.test('express-session in a consistent bucket: sessions are saved throughout a clear → none is left', t =>
  inCluster(async (world, store) => {
    await store.bucket('sessions').configure({ type: 'consistent' })
    const operator = new SessionStore({ store: new ClientProcess(world, 'operator').store })
    await world.pause(2_000)
    const app = new SessionStore({ store })
    await forAll(id => app.set(id, data))
    const clear = { hasEnded: false }
    const saving = forAll(async id => {
      while (!clear.hasEnded) await app.set(id, app.createSession({ sessionID: id } as never, { ...data }))
    })
    await operator.clear()
    clear.hasEnded = true
    await saving
    t.equal(await app.length(), 0)
  })
)
