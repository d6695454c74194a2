// test: slow
import t from 'tap'
import type { QuorumOptions } from '../../actors/coordinator/coordinator-protocol.ts'
import { StoreError } from '../../api/requests/errors.ts'
import type { KeyStore } from '../../api/requests/store-core.ts'
import { SessionStore } from '../../api/session/session-store.ts'
import { keyOfText } from '../../model/key.ts'
import { Session } from '../../model/session/session.ts'
import { sessionOf } from '../../model/session/session-token.ts'
import { decodeSiblings } from '../../model/versions/siblings-codec.ts'
import fc from '../properties.ts'
import { type Datacenter, SessionRig } from './session-rig.ts'

const names = ['a', 'b', 'c', 'd', 'e']
const rig = new SessionRig(names, ['x', 'y', 'z'])
const key = keyOfText('b', 'anna')
const terms = { keysMax: 100, nowMs: () => 0, pause: async () => undefined }

/** Puts have no context, so every value stays as a sibling until the key is purged. */
function put(store: KeyStore, value: string): Promise<unknown> {
  const rest = { contentType: '', context: undefined, mode: 'put', ifMatch: '', ttlSeconds: 0 } as const
  return store.put({ key, value: Buffer.from(value), ...rest }, {}, 1_000)
}

/** @returns undefined if the read is refused */
async function valuesIn(store: KeyStore, options: QuorumOptions = {}): Promise<string[] | undefined> {
  try {
    const { siblings } = await store.get(key, options, 1_000)
    return siblings.length === 0 ? [] : decodeSiblings(siblings).versions.map(({ value }) => Buffer.from(value).toString())
  } catch (error) {
    if (error instanceof StoreError && error.code === 'quorum_unavailable') return undefined
    throw error
  }
}

/** @returns a function that continues one session at a store, for one request */
function sessionIn(form: 'a token' | 'a client'): (store: Datacenter) => KeyStore {
  const lasting = new Session(true)
  let last: SessionStore | undefined
  return store => {
    const session = form === 'a client' ? lasting : (sessionOf(last?.token ?? '') as Session)
    last = new SessionStore(store, session, { isCoordinated: form === 'a token', ...terms })
    return last
  }
}

function twoDatacenters(usual: number, random: () => number): [Datacenter, Datacenter] {
  rig.reset(usual, random)
  return [rig.datacenters[0]!, rig.datacenters[1]!]
}

const step = fc.constantFrom('get', 'get', 'get one', 'put', 'another puts', 'put abroad', 'replicate', 'purge', 'away', 'back')
const steps = fc.array(fc.tuple(step, fc.subarray(names, { maxLength: 3 })), { minLength: 30, maxLength: 60 })
const chances = fc.infiniteStream(fc.nat(99))

for (const form of ['a token', 'a client'] as const) {
  t.test(`session in ${form}: a key is purged and written again → no read is stale, and none fails with all hosts up`, () =>
    fc.assert(
      fc.asyncProperty(fc.constantFrom(1, 2), steps, chances, async (usual, drawn, numbers) => {
        const [home, abroad] = twoDatacenters(usual, () => numbers.next().value / 100)
        const at = sessionIn(form)
        let seen: string[] = []
        let mayBeOnFallback = false
        let hasForeignValues = false
        for (const [turn, [what, hosts]] of drawn.entries()) {
          if (what === 'away' || what === 'back') home.away = what === 'away' ? hosts : []
          // The session cannot tell whether owners have a version that a fallback wrote, or may have got from abroad.
          const owners = home.ownersOf(key).filter(owner => !home.away.includes(owner))
          hasForeignValues ||= what === 'replicate'
          mayBeOnFallback ||= owners.length < (hasForeignValues && what.startsWith('get') ? 3 : 1)
          if (what === 'another puts' || what === 'put abroad') await put(what === 'put abroad' ? abroad : home, `${turn}`)
          if (what === 'put') await put(at(home), `${turn}`).then(() => seen.push(`${turn}`))
          if (what === 'replicate') home.repair(key, abroad.copiesOf(key))
          if (what === 'purge') {
            for (const store of [home, abroad]) store.purge(key)
            seen = []
          }
          if (!what.startsWith('get')) continue
          const values = await valuesIn(at(home), what === 'get' ? {} : { level: 'one' })
          if (values === undefined && home.away.length === 0 && !mayBeOnFallback) throw new Error(`read ${turn} was refused`)
          if (seen.some(value => values?.includes(value) === false)) throw new Error(`read ${turn} is stale`)
          seen = values ?? seen
        }
      }),
      { numRuns: 100, endOnFailure: true }
    )
  )

  t.test(`session in ${form}: its write has not reached this datacenter → refused, although all owners answer`, async t => {
    const [home, abroad] = twoDatacenters(1, () => 0)
    const at = sessionIn(form)
    await put(at(abroad), 'mine')
    t.equal(await valuesIn(at(home)), undefined, 'without a record')
    await put(home, 'theirs')
    t.equal(await valuesIn(at(home)), undefined, 'with another value')
    home.repair(key, abroad.copiesOf(key))
    t.strictSame(await valuesIn(at(home)), ['theirs', 'mine'])
  })

  for (const writer of ['a fallback', 'an owner that lost it'])
    t.test(`session in ${form}: it read abroad what ${writer} wrote here → the older value is refused`, async t => {
      const [home, abroad] = twoDatacenters(1, () => 0)
      const at = sessionIn(form)
      await put(home, 'older')
      const flushed = home.copiesOf(key)
      if (writer === 'a fallback') home.away = home.ownersOf(key)
      await put(home, 'newer')
      abroad.repair(key, home.copiesOf(key))
      home.away = []
      home.purge(key)
      home.repair(key, flushed)
      t.equal((await valuesIn(at(abroad)))?.length, 2)
      t.equal(await valuesIn(at(home)), undefined)
    })

  t.test(`session in ${form}: the only host with its write has lost its disk → the older value is refused`, async t => {
    const alone = new SessionRig(names)
    alone.reset(1, () => 0)
    const store = alone.datacenters[0]!
    const at = sessionIn(form)
    await put(store, 'older')
    store.repair(key)
    await put(at(store), 'mine')
    store.loseDisk(store.copiesOf(key).find(({ siblings }) => siblings.versions.length === 2)!.host)
    t.equal(await valuesIn(at(store)), undefined)
  })
}
