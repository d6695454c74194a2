// test: slow
import t from 'tap'
import { SessionStore } from '../../api/session/session-store.ts'
import { datacenterOf, SessionRead } from '../../api/session/session-read.ts'
import { covers, type CausalContext, emptyContext, withCounter } from '../../model/causal-context.ts'
import { isFault } from '../../model/fault.ts'
import { type Key, keyOfText } from '../../model/key.ts'
import { markOf, Session } from '../../model/session/session.ts'
import { sessionCharactersMax, sessionOf, tokenOf } from '../../model/session/session-token.ts'
import { decodeSiblings } from '../../model/versions/siblings-codec.ts'
import { vnodeIdOf } from '../../model/versions/version-vector.ts'
import { withHostChanges } from '../actors/host-views.ts'
import fc from '../properties.ts'
import { fits } from '../patterns.ts'
import { type Datacenter, SessionRig } from './session-rig.ts'

const names = ['a', 'b', 'c', 'd', 'e']
const rig = new SessionRig(names)

function emptyStore(usual: number, random: () => number): Datacenter {
  rig.reset(usual, random)
  return rig.datacenters[0]!
}

const keys = Array.from({ length: 24 }, (_, index) => keyOfText('b', `key-${index}`))

/** A client that sends along its latest token, and remembers exactly what it has seen. */
class TokenClient {
  token = 'new'
  served = 0
  refused = 0
  readonly stale: string[] = []
  readonly #store: Datacenter
  readonly #lasting: Session | undefined
  readonly #seen = new Map<Key, CausalContext[]>()

  /** @param lasting set if the client keeps its session itself, as those in TypeScript do */
  constructor(store: Datacenter, lasting?: Session) {
    this.#store = store
    this.#lasting = lasting
  }

  async get(key: Key, options = {}): Promise<void> {
    await this.#ask(async store => {
      const { siblings } = await store.get(key, options, 1_000)
      const seen = this.#seen.get(key) ?? []
      this.served++
      const context = siblings.length === 0 ? undefined : decodeSiblings(siblings).context
      for (const { vector, cloud } of seen)
        for (const list of [vector, cloud])
          for (let at = 0; at < list.length; at += 2)
            if (context === undefined || !covers(context, list[at]!, list[at + 1]!))
              this.stale.push(`${key} lacks ${list[at]}:${list[at + 1]}`)
      if (context !== undefined) this.#seen.set(key, [...seen, context])
    })
  }

  async put(key: Key, options = {}): Promise<void> {
    await this.#ask(async store => {
      const put = {
        key,
        value: Buffer.from('v'),
        contentType: '',
        context: undefined,
        mode: 'put',
        ifMatch: '',
        ttlSeconds: 0
      } as const
      const { context } = await store.put(put, options, 1_000)
      this.#seen.set(key, [...(this.#seen.get(key) ?? []), context])
    })
  }

  /** One request at a door, which knows no more of the session than its token. */
  async #ask(work: (store: SessionStore) => Promise<void>): Promise<void> {
    const session = this.#lasting ?? sessionOf(this.token)
    if (isFault(session)) throw new Error(session.detail)
    let nowMs = 0
    const terms = {
      isCoordinated: this.#lasting === undefined,
      keysMax: this.#lasting === undefined ? Number.POSITIVE_INFINITY : 6,
      nowMs: () => nowMs,
      pause: async (ms: number) => void (nowMs += ms)
    }
    try {
      await work(new SessionStore(this.#store, session, terms))
      if (this.#lasting === undefined) this.token = tokenOf(session, datacenterOf(this.#store.view))
    } catch (error) {
      const expected = this.#store.away.length === names.length ? 'unavailable' : 'quorum_unavailable'
      if ((error as { code?: string }).code !== expected) throw error
      this.refused++
    }
  }
}

type Step = readonly ['get' | 'put' | 'away' | 'repair', number, number]

const steps = fc.array(
  fc.oneof(
    { weight: 12, arbitrary: fc.tuple(fc.constantFrom('get', 'put'), fc.nat(keys.length - 1), fc.nat(9)) },
    { weight: 2, arbitrary: fc.tuple(fc.constantFrom('away', 'repair'), fc.nat(31), fc.nat(0)) },
    { weight: 1, arbitrary: fc.constant(['away', 0, 0]) }
  ),
  { minLength: 20, maxLength: 120 }
) as fc.Arbitrary<readonly Step[]>

async function run(usual: number, isLasting: boolean, course: readonly Step[], random: () => number): Promise<TokenClient> {
  const store = emptyStore(usual, random)
  const client = new TokenClient(store, isLasting ? new Session(true) : undefined)
  for (const [what, number, option] of course) {
    const options = option === 0 ? { level: 'one' } : option === 1 ? { level: 'all' } : {}
    if (what === 'away') store.away = names.filter((_, index) => (number & (1 << index)) !== 0)
    else if (what === 'repair') for (const key of keys) store.repair(key)
    else await client[what](keys[number]!, options)
    if (client.token.length > sessionCharactersMax) throw new Error(`the token has ${client.token.length} characters`)
  }
  return client
}

for (const [usual, isLasting] of [
  [1, false],
  [2, false],
  [1, true],
  [2, true]
] as const) {
  t.test(
    `session: R = W = ${usual}, hosts come and go, ${isLasting ? 'one client' : 'each request at another door'} → a read covers all that the session has seen, or fails`,
    async t => {
      let served = 0
      let refused = 0
      await fc.assert(
        fc.asyncProperty(steps, fc.infiniteStream(fc.double({ min: 0, max: 0.999, noNaN: true })), async (course, numbers) => {
          const client = await run(usual, isLasting, course, () => numbers.next().value as number)
          served += client.served
          refused += client.refused
          if (client.stale.length > 0) throw new Error(client.stale.join('; '))
        }),
        { numRuns: 60, endOnFailure: true }
      )
      t.ok(served > refused, `${served} reads were served, and ${refused} requests refused`)
    }
  )
}

t.test('session: strict quorums, all owners up → each read asks once, and the token stays short', async t => {
  const store = emptyStore(2, Math.random)
  const client = new TokenClient(store)
  for (const key of keys) await client.put(key)
  for (const key of keys) store.repair(key)
  for (const key of keys) await client.get(key)
  t.equal(rig.cluster.requests.filter(({ kind }) => kind === 'get').length, keys.length)
  t.same(client.stale, [])
  t.ok(client.token.length < 40, client.token)
})

t.test(
  'session: the only host with a write is cut off → the read fails and says why; once the host is back, it succeeds',
  async t => {
    const store = emptyStore(1, () => 0)
    const client = new TokenClient(store)
    await client.put(keys[0]!)
    store.away = store.copiesOf(keys[0]!).map(({ host }) => host)
    t.equal(store.away.length, 1)
    await client.get(keys[0]!)
    fits(t, client, { served: 0, refused: 1 })
    store.away = []
    await client.get(keys[0]!)
    fits(t, client, { served: 1, refused: 1, stale: [] })
  }
)

t.test(
  'session: continued in another datacenter → reads ask a quorum of each; what only one host there has cannot be covered',
  async t => {
    const { view } = emptyStore(2, Math.random)
    const there = withHostChanges(view, Object.fromEntries(view.hosts.map(({ name }) => [name, { dc: 'dc2' }])))
    const got = {
      kind: 'got',
      siblings: new Uint8Array(0),
      strength: 'strong',
      answered: 2,
      epoch: '',
      receipt: undefined
    } as const
    const session = new Session()
    const context = withCounter(emptyContext, vnodeIdOf(1, 1), 1)
    session.wrote(markOf(keys[0]!), undefined, context, undefined, datacenterOf(view))
    const read = new SessionRead(session, keys[1]!, {}, there, true)
    t.equal(read.take(got), undefined)
    t.equal(read.next(1_000), 0)
    fits(t, read.options, { level: 'each_quorum' })
    fits(t, read.failure, { detail: /needs a quorum in every datacenter.*start a new session/ })
    fits(t, read.take(got), { kind: 'got' })
    session.wrote(markOf(keys[0]!), undefined, context, { host: 1, isAway: false }, datacenterOf(view))
    session.forgetOne(datacenterOf(view))
    const other = new SessionRead(session, keys[1]!, {}, there, true)
    t.equal(other.take(got), undefined)
    t.equal(other.next(1_000), undefined)
    fits(t, other.failure, { code: 'quorum_unavailable', detail: /start a new session/ })
  }
)

t.test('session token: texts of earlier clients → a new session; a damaged token → refused', async t => {
  for (const text of ['', 'alice', 'a,b', '7f3e-11', 'seen', 'x'.repeat(500)]) t.notOk(isFault(sessionOf(text)), text)
  const store = emptyStore(1, Math.random)
  const client = new TokenClient(store)
  await client.put(keys[0]!)
  const { token } = client
  t.match(token, /^seen\.[\w-]+$/)
  for (const damaged of [
    token.slice(0, -1),
    `${token}A`,
    token.replace(/.$/, last => (last === 'A' ? 'B' : 'A')),
    'seen.',
    'seen.AAAA'
  ])
    fits(t, sessionOf(damaged), { code: 'bad_request', detail: /session token/ }, damaged)
})

t.test('session token: several tokens of requests that ran at once → together they cover both', async t => {
  const store = emptyStore(1, Math.random)
  const clients = [new TokenClient(store), new TokenClient(store)]
  await clients[0]!.put(keys[0]!)
  await clients[1]!.put(keys[1]!)
  const both = sessionOf(clients.map(({ token }) => token).join(', ')) as Session
  t.equal(both.keys.size, 2)
  t.ok([...both.keys.values()].every(({ hasAllDots }) => hasAllDots))
})
