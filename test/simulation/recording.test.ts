// test: slow
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { Reader, Writer } from '../../bus/codec.ts'
import type { Behaviour } from '../../runtime/actor.ts'
import { recordedBehaviour } from '../../simulation/recording/recorded-behaviour.ts'
import { Recorder } from '../../simulation/recording/recorder.ts'
import { readRecording, recordingParts } from '../../simulation/recording/recording-file.ts'
import { type Difference, Replay, type ReplayedProgram } from '../../simulation/recording/replay.ts'
import { readSteps } from '../../simulation/recording/step-reader.ts'
import { storeProgram } from '../../simulation/recording/store-program.ts'
import { NameReader, NameWriter, opaque, readValue, writeValue } from '../../simulation/recording/value-codec.ts'
import { faultKinds } from '../../simulation/faults/fault-plan.ts'
import { run, TestTerminal } from '../cli/test-terminal.ts'
import { temporaryDirectory } from '../cluster/cluster-rig.ts'
import { rig, root } from '../runtime/rig.ts'
import { fits } from '../patterns.ts'
import { recordedRun } from './recording-rig.ts'

/** Runs all threads of a recording. */
function replayed(file: Buffer, program: ReplayedProgram) {
  const differences: Difference[] = []
  const violations: Difference[] = []
  const steps = new Map<string, number>()
  for (const { reader } of readRecording(file).threads) {
    const replay = new Replay(program, {
      onDifference: difference => differences.push(difference),
      onViolation: violation => violations.push(violation),
      onStep: ({ actor: name }) => void steps.set(name, (steps.get(name) ?? 0) + 1)
    })
    for (const step of readSteps(reader)) replay.run(step)
  }
  return { differences, violations, steps }
}

/** The recording of a run without faults. */
const calm = recordedRun({})

t.test('recording a host at work → no request fails, and a replay decides the same, message by message', async t => {
  const { file, violations } = calm
  t.strictSame(violations, [])
  const found = replayed(file, storeProgram())
  t.strictSame(found.differences, [])
  t.strictSame(found.violations, [])
  for (const name of ['coordinator', 'vnode-2', 'vnode-3', 'gossip-agent', 'ring-keeper', 'work-keeper', 'handoff-h2'])
    t.ok((found.steps.get(name) ?? 0) > 3, `${name} was recorded`)
})

t.test('recording under every kind of fault → a replay decides the same', async t => {
  const { file } = recordedRun({ seed: 5, faults: faultKinds })
  const { differences, violations, steps } = replayed(file, storeProgram())
  t.strictSame(differences, [])
  t.strictSame(violations, [])
  t.ok((steps.get('coordinator') ?? 0) > 100)
})

t.test('a replay with a vnode that ignores reads → names the replies that are missing', async t => {
  const own = storeProgram()
  const vnode = own.behaviour('vnode')!
  const deaf: typeof vnode = {
    ...vnode,
    receive: (state, message, context) => void (message.kind === 'read' || vnode.receive(state, message, context))
  }
  const { file } = calm
  const { differences } = replayed(file, { ...own, behaviour: kind => (kind === 'vnode' ? deaf : own.behaviour(kind)) })
  fits(t, differences[0], {
    actor: /^vnode-\d$/,
    during: 'read',
    text: /^no longer does 'send record h\d\.data-\d\.coordinator'$/
  })
})

interface Shop {
  readonly stock: Map<string, number>
  price(of: string): number
  count(each: (name: string, left: number) => void): void
  order(done: { arrived(name: string): void }): void
}

type ShopMessage = { readonly kind: 'sell'; readonly name: string } | { readonly kind: 'look' }

/** Its bug needs a certain time, number, price and stock. */
const seller = (hasBug: boolean): Behaviour<{ sold: string[] }, ShopMessage, undefined, Shop> => ({
  kind: 'seller',
  start: (_, context) => {
    context.after(50, { kind: 'look' })
    return { sold: [] }
  },
  receive(state, message, context) {
    const { resources: shop } = context
    if (message.kind === 'look') return shop.count((name, left) => void (left === 0 && state.sold.push(`no ${name}`)))
    const left = shop.stock.get(message.name) ?? 0
    if (left === 0) shop.order({ arrived: name => context.send(context.self, { kind: 'sell', name }) })
    if (hasBug && state.sold.includes('no tea') && context.now() > 100 && context.random() < 1)
      throw new Error(`${left} ${message.name} for ${shop.price(message.name)}`)
    state.sold.push(message.name)
  }
})

/** A shop that a seller's actor uses, and what was recorded there. */
function recordedShop() {
  const chunks: Buffer[] = []
  const r = rig()
  const recorder = new Recorder({ append: (bytes, length) => chunks.push(Buffer.from(bytes.subarray(0, length))) > 0 }, () =>
    r.hostClock.now()
  )
  const deliveries: (() => void)[] = []
  const shop: Shop = {
    stock: new Map([
      ['tea', 0],
      ['milk', 2]
    ]),
    price: of => of.length * 100,
    count(each) {
      for (const [name, left] of this.stock) each(name, left)
    },
    order: done => void deliveries.push(() => done.arrived('tea'))
  }
  Object.assign(r.system, { resources: shop })
  const behaviour = recordedBehaviour(seller(true), recorder)
  r.system.start(root([{ type: 'actor', name: 'seller', behaviour }]))
  const sell = (name: string): void => {
    r.system.send(r.system.lookup<ShopMessage>('seller')!, { kind: 'sell', name })
    r.clock.advance(30)
  }
  return { r, sell, deliveries, steps: () => Buffer.concat(chunks) }
}

t.test('an actor fails for a reason of its host → it fails again in each replay, and no longer once it is repaired', async t => {
  const { r, sell, deliveries, steps } = recordedShop()
  sell('milk')
  sell('tea')
  for (const deliver of deliveries) deliver()
  r.clock.advance(30)
  sell('milk')
  sell('milk')
  t.equal(r.crashes.length, 1)
  sell('milk')
  const replay = (hasBug: boolean) => {
    const differences: Difference[] = []
    const violations: Difference[] = []
    const program = { behaviour: () => seller(hasBug), args: () => undefined }
    const replaying = new Replay(program, {
      onDifference: one => differences.push(one),
      onViolation: one => violations.push(one)
    })
    for (const step of readSteps(new Reader().open(steps()))) replaying.run(step)
    return { differences, violations, states: [...replaying.actors()].map(({ state }) => state) }
  }
  const again = replay(true)
  fits(t, again.violations, [{ actor: 'seller', during: 'sell', text: 'Error: 2 milk for 400' }])
  t.strictSame(again.differences, [])
  t.strictSame(again.states, [{ sold: ['milk', 'no tea'] }], 'of the next incarnation')
  t.strictSame(replay(true), again)
  const repaired = replay(false)
  t.strictSame(repaired.violations, [])
  fits(t, repaired.differences, [{ text: /^no longer fails; it failed with Error: 2 milk for 400$/ }])
})

t.test('recorded values → read back without a difference; functions and classes are marked', async t => {
  const values = [
    ...[undefined, null, true, false, 0, -0, 1, 2 ** 53, -5, 1.5, Number.NaN, Number.POSITIVE_INFINITY],
    ...['', 'é', '\0\xff', '→', 'x'.repeat(5_000)],
    ...[[], [1, [undefined]], {}, { a: undefined, b: { a: 1 } }, JSON.parse('{"__proto__":{"a":1}}') as object],
    ...[
      Buffer.from([1, 2]),
      new Map<unknown, unknown>([
        ['a', [1, 2]],
        [1, { b: 1 }]
      ]),
      new Set(['a'])
    ]
  ]
  const writer = new Writer()
  const [names, known] = [new NameWriter(), new NameReader()]
  for (const value of values) writeValue(value, writer, names)
  writeValue({ run: () => 1, more: [new Date(0)], plain: 1 }, writer, names)
  const reader = new Reader().open(writer.view())
  for (const value of values) t.strictSame(readValue(reader, known), value)
  t.strictSame(readValue(reader, known), { run: opaque, more: [opaque], plain: 1 })
  t.equal(reader.remaining, 0)
})

t.test(
  'carillon simulate --replay → what was recorded, and exit status 0; a damaged or foreign file → 1, with the reason',
  async t => {
    const directory = temporaryDirectory(t)
    const { file } = calm
    const place = join(directory, 'a.recording')
    const replay = async (bytes: Uint8Array, ...options: string[]) => {
      writeFileSync(place, bytes)
      const terminal = new TestTerminal()
      return { status: await run(terminal, 'simulate', '--replay', place, ...options), out: terminal.out, err: terminal.err }
    }
    fits(t, await replay(file), { status: 0, out: /All actors behaved as they did on the host/ })
    const one = await replay(file, '--actor', 'gossip-agent', '--until', '5', '--json')
    fits(t, JSON.parse(one.out), {
      host: 'h1',
      differences: 0,
      states: { 'system.gossip-agent': { members: { class: 'MemberList', size: 4 } } }
    })
    fits(t, await replay(file, '--actor', 'nobody'), { status: 1, err: /has no actor nobody/ })
    fits(t, await replay(file, '--seed', '1'), { status: 2, err: /--seed has no effect with --replay/ })
    const damaged = Buffer.from(file)
    damaged[5_000]! ^= 1
    fits(t, await replay(damaged), { status: 1, err: /checksum is wrong/ })
    fits(t, await replay(file.subarray(0, 9_000)), { status: 1, err: /damaged or incomplete/ })
    fits(t, await replay(Buffer.from('{}')), { status: 1, err: /make one with carillon record/ })
    const info = { host: 'a', release: '9', began: '', seconds: 1, ended: '' }
    const later = Buffer.concat(recordingParts(info, []))
    later[18] = 2
    fits(t, await replay(later), { status: 1, err: /format version 2/ })
  }
)

t.test('the limit of a recording is reached → everything before it is there, and the host goes on', async t => {
  const { file, violations } = recordedRun({}, 100_000)
  t.strictSame(violations, [])
  t.ok(file.length < 400_000)
  const { differences, steps } = replayed(file, storeProgram())
  t.strictSame(differences, [])
  t.ok((steps.get('coordinator') ?? 0) > 10)
})
