import { setImmediate as turn } from 'node:timers/promises'
import t from 'tap'
import { runBench } from '../../../bench/peers/bench.ts'
import { storeInitialValues } from '../../../bench/peers/initial-values.ts'
import { OpenedTargets, openPeers } from '../../../bench/peers/opening.ts'
import { measureInTurns, type Contender } from '../../../bench/peers/rounds.ts'
import { PeerMissing, type Target } from '../../../bench/peers/target.ts'
import { rejectsWith } from '../../patterns.ts'

interface Calls {
  readonly order: string[]
  readonly closed: string[]
}

/** A store in memory that records the order of its calls. Successive equal calls are recorded once. */
function memoryTarget(name: string, calls: Calls): Target {
  const pairs = new Map<string, Uint8Array>()
  const note = (what: string) => {
    if (calls.order.at(-1) !== what) calls.order.push(what)
  }
  return {
    name,
    version: '1',
    less: 'keeps nothing',
    modes: [
      {
        name: '',
        promise: 'nothing',
        async put(key, value) {
          note(`${name} put`)
          await turn()
          pairs.set(key, value)
        },
        async get(key) {
          note(`${name} get`)
          await turn()
          return pairs.get(key)
        }
      }
    ],
    prepare: async (key, value) => void pairs.set(key, value),
    processes: async () => [],
    close: async () => void calls.closed.push(name)
  }
}

function contenders(names: readonly string[], calls: Calls): Contender[] {
  return names.flatMap(name => {
    const target = memoryTarget(name, calls)
    const mode = target.modes[0]!
    return [
      { target, mode, op: 'put' as const, work: () => mode.put!('key', new Uint8Array(1)) },
      { target, mode, op: 'get' as const, work: () => mode.get!('key') }
    ]
  })
}

const load = { inFlight: 2, rate: 0, seconds: 0.01 }
const plan = { rounds: 3, warmUpSeconds: 0, load, loadName: '2 in flight' }

t.test('rounds: all systems run a round before any runs the next, warm-up included', async t => {
  const calls: Calls = { order: [], closed: [] }
  const progress: string[] = []
  const all = contenders(['a', 'b', 'c'], calls)
  const measured = await measureInTurns(
    all,
    { ...plan, warmUpSeconds: 0.01 },
    line => progress.push(line),
    () => false
  )
  const once = ['a', 'b', 'c'].flatMap(name => [`${name} put`, `${name} get`])
  t.same(calls.order, [...once, ...once, ...once, ...once])
  t.same(
    measured.map(rounds => rounds.length),
    all.map(() => 3)
  )
  t.ok(measured.flat().every(({ result }) => result.errors.size === 0))
  t.equal(progress[0], 'a: put, 2 in flight, warming up')
  t.equal(progress.at(-1), 'c: get, 2 in flight, round 3 of 3')
})

t.test('rounds: stopped in the middle → the complete rounds are returned', async t => {
  const calls: Calls = { order: [], closed: [] }
  const all = contenders(['a', 'b'], calls)
  // Stop at the start of the second round of b's puts.
  let isStopped = false
  const measured = await measureInTurns(
    all,
    plan,
    line => {
      isStopped = line === 'b: put, 2 in flight, round 2 of 3'
    },
    () => isStopped
  )
  t.same(
    measured.map(rounds => rounds.length),
    [2, 2, 1, 1]
  )
})

t.test('rounds: time is up → only the first round runs', async t => {
  const calls: Calls = { order: [], closed: [] }
  const measured = await measureInTurns(
    contenders(['a', 'b'], calls),
    { ...plan, endMs: 0 },
    () => {},
    () => false
  )
  t.same(
    measured.map(rounds => rounds.length),
    [1, 1, 1, 1]
  )
})

t.test('peers: a missing program or a failed start → the peer is skipped with the reason, and the others are opened', async t => {
  const calls: Calls = { order: [], closed: [] }
  const progress: string[] = []
  const opened = new OpenedTargets()
  const skipped = await openPeers(
    {
      absent: async () => {
        throw new PeerMissing('absent-server is not on the PATH: install the Debian package absent')
      },
      broken: async () => {
        throw new Error('no leader within 30 s')
      },
      memory: async () => memoryTarget('memory', calls)
    },
    { keys: 1, valueBytes: 1 },
    opened,
    line => progress.push(line)
  )
  t.same(skipped, [
    { peer: 'absent', reason: 'absent-server is not on the PATH: install the Debian package absent', is_failure: false },
    { peer: 'broken', reason: 'no leader within 30 s', is_failure: true }
  ])
  t.same(
    opened.targets.map(each => each.name),
    ['memory']
  )
  t.ok(progress.includes('absent is skipped: absent-server is not on the PATH: install the Debian package absent'))
  await opened.close()
  t.same(calls.closed, ['memory'])
})

t.test('initial values: refused for a while → retried; always refused → a peer is skipped, this store rejects', async t => {
  const calls: Calls = { order: [], closed: [] }
  const initial = { keys: ['a', 'b', 'c'], value: () => new Uint8Array(1), onProgress: () => {}, stopped: () => false }
  let refusals = 0
  const stored: string[] = []
  const busy: Target = {
    ...memoryTarget('busy', calls),
    async prepare(key) {
      if (refusals++ % 2 === 0) throw new Error('overloaded')
      stored.push(key)
    }
  }
  const full: Target = {
    ...memoryTarget('full', calls),
    prepare: async () => {
      throw new Error('no space')
    }
  }
  const { ready, skipped } = await storeInitialValues([busy, full, memoryTarget('memory', calls)], initial)
  t.same(stored.toSorted(), initial.keys)
  t.same(
    ready.map(each => each.name),
    ['busy', 'memory']
  )
  t.same(skipped, [{ peer: 'full', reason: 'it refused the initial values: no space', is_failure: true }])
  await rejectsWith(t, storeInitialValues([full], initial), { message: 'no space' })
})

t.test('opened systems: closed in reverse order, even if one fails to close', async t => {
  const calls: Calls = { order: [], closed: [] }
  const opened = new OpenedTargets()
  for (const name of ['a', 'b', 'c']) {
    const target = memoryTarget(name, calls)
    opened.add(
      name === 'b'
        ? {
            ...target,
            close: async () => {
              throw new Error('b does not stop')
            }
          }
        : target
    )
  }
  await rejectsWith(t, opened.close(), { message: 'b does not stop' })
  t.same(calls.closed, ['c', 'a'])
})

t.test('bench: cannot connect to its temporary cluster → the cluster is stopped', async t => {
  let stops = 0
  const startCluster = async () => ({
    servers: ['not a server'],
    stop: async () => {
      stops += 1
    }
  })
  await rejectsWith(t, runBench({ servers: [], startCluster }), { code: 'bad_request' })
  t.equal(stops, 1)
})

t.test('bench: interrupted before the start → no rows, and nothing is started', async t => {
  const calls: Calls = { order: [], closed: [] }
  const report = await runBench({
    servers: ['nats://127.0.0.1:1'],
    signal: AbortSignal.abort(),
    peers: { memory: async () => memoryTarget('memory', calls) }
  })
  t.same(report.rows, [])
  t.same(report.ratios, [])
  t.same(report.skipped, [])
  t.ok(report.targets?.every(each => each.outcome === 'not measured'))
  t.same(calls.closed, [])
})
