import t from 'tap'
import { handoffAgent } from '../../../actors/repair/handoff/handoff-agent.ts'
import type { HintsListed } from '../../../actors/coordinator/coordinator-protocol.ts'
import type { VnodeMessage, VnodeReply } from '../../../actors/vnode/vnode-protocol.ts'
import { fault } from '../../../model/fault.ts'
import { type Key, keyOfText } from '../../../model/key.ts'
import type { HostState } from '../../../model/membership/membership.ts'
import { digestOf } from '../../../model/versions/siblings-codec.ts'
import { hostOfName, recordBy, uidOfHost } from '../coordinator/coordinator-rig.ts'
import { fits } from '../../patterns.ts'
import { clusterOf, type SentMessage, WorkerRig } from './worker-rig.ts'

interface RigOptions {
  /** The target of the hints: a host name, or the uid of a host that has left. */
  readonly subject?: string
  readonly threads?: number
  readonly states?: Readonly<Record<string, HostState>>
}

/** The handoff agent of h4, which keeps hints for keys of h1, h2 and h3. */
class HandoffRig extends WorkerRig {
  readonly #target: number

  constructor({ subject = 'h3', threads = 1, states = {} }: RigOptions = {}) {
    const hosts = ['h1', 'h2', 'h3', 'h4'].map(name => hostOfName(name, states, { threads: name === 'h4' ? threads : 1 }))
    const owners = Array.from({ length: 4 }, () => [0, 1, 2])
    super(handoffAgent, `handoff/${subject}`, subject, clusterOf(hosts, owners))
    this.#target = subject.startsWith('h') ? uidOfHost(subject) : Number.parseInt(subject, 16)
  }

  /** Answers for a thread of h4: these partitions hold hints. @returns the request */
  listHints(thread: number, partitions: readonly number[]): SentMessage {
    const request = this.take(`h4.data-${thread}`, 'list-hints')
    this.reply(request, this.listed(partitions))
    return request
  }

  listed(partitions: readonly number[]): HintsListed {
    const hints = partitions.map(partition => ({ partition, target: this.#target, pending: 1 }))
    return { kind: 'hints-listed', hints, figures: { created: 1, superseded: 0, delivered: 0, pending: 1 } }
  }

  /** Answers for a vnode of h4 with its last page of hints. */
  page(keys: readonly Key[], record: Uint8Array): void {
    const pairs = keys.map(key => ({ key, siblings: record }))
    this.reply(this.take('h4', 'hints-page'), { kind: 'hints', pairs, next: undefined })
  }

  /** Hosts to which a hint is being delivered. */
  get receivers(): string[] {
    return this.sent
      .filter(({ message }) => message.kind === 'replicate')
      .map(({ to }) => to.slice(0, 2))
      .sort()
  }

  /** Hints that the agent has reported to its vnodes as delivered, so that they erase them. */
  get delivered(): Extract<VnodeMessage, { kind: 'hint-delivered' }>[] {
    return this.sent.flatMap(({ message }) =>
      message.kind === 'hint-delivered' ? [message as Extract<VnodeMessage, { kind: 'hint-delivered' }>] : []
    )
  }
}

const key = keyOfText('b', 'k')
const record = recordBy('h1', 1)
const stored: VnodeReply = { kind: 'stored', durability: 'flushed' }

t.test('handoff: one hint → delivered, erased once the target has flushed it, and the run ends', async t => {
  const rig = new HandoffRig()
  rig.listHints(0, [2])
  rig.page([key], record)
  const request = rig.take('h3', 'replicate')
  fits(t, request, { key, durability: 'flushed' })
  t.same(rig.delivered, [])
  rig.reply(request, stored)
  fits(t, rig.delivered, [{ target: uidOfHost('h3'), key, digest: digestOf(record) }])
  fits(t, rig.ends, [{ again: false, figures: { hints: 1, failed: 0 } }])
  t.same(rig.crashes, [])
})

t.test('handoff: two threads, the first list arrives twice → it waits for the second, and reads nothing twice', async t => {
  const rig = new HandoffRig({ threads: 2 })
  const request = rig.listHints(0, [2])
  rig.reply(request, rig.listed([2]))
  t.same(rig.ends, [])
  t.equal(rig.sent.filter(({ message }) => message.kind === 'hints-page').length, 0, 'the second thread has not answered')
  rig.listHints(1, [1])
  rig.page([], record)
  rig.page([], record)
  t.equal(rig.sent.filter(({ message }) => message.kind === 'hints-page').length, 0)
  fits(t, rig.ends, [{ again: false }])
})

t.test('I12: the target has purged the hinted version → the hint counts as delivered, and is erased', async t => {
  const rig = new HandoffRig()
  rig.listHints(0, [2])
  rig.page([key], record)
  rig.reply(rig.take('h3', 'replicate'), { kind: 'obsolete', floor: [] })
  fits(t, rig.delivered, [{ key }])
  fits(t, rig.ends, [{ again: false, figures: { hints: 1, failed: 0 } }])
})

for (const [reason, refuse] of [
  ['mailbox is full', (rig: HandoffRig, sent: SentMessage) => rig.undelivered(sent, 'overloaded')],
  [
    'disk is overloaded',
    (rig: HandoffRig, sent: SentMessage) => rig.reply(sent, { kind: 'failed', fault: fault('overloaded', 'x') })
  ]
] as const) {
  t.test(`I24: the target’s ${reason} → the hint is sent again, after a longer pause each time`, async t => {
    const rig = new HandoffRig()
    rig.listHints(0, [2])
    rig.page([key], record)
    for (const pauseMs of [20, 45, 90]) {
      refuse(rig, rig.take('h3', 'replicate'))
      rig.run(pauseMs)
      t.same(rig.receivers, [], `it still pauses after ${pauseMs} ms`)
      rig.run(400)
      t.same(rig.receivers, ['h3'])
    }
    rig.reply(rig.take('h3', 'replicate'), stored)
    fits(t, rig.delivered, [{ key }])
    fits(t, rig.ends, [{ again: false, figures: { hints: 1, failed: 0 } }])
    t.same(rig.crashes, [])
  })
}

t.test('handoff: the target stays overloaded for six attempts → the hint is kept for a later run', async t => {
  const rig = new HandoffRig()
  rig.listHints(0, [2])
  rig.page([key], record)
  for (let attempt = 0; attempt < 6; attempt++) {
    rig.undelivered(rig.take('h3', 'replicate'), 'overloaded')
    rig.run(2_200)
  }
  t.same(rig.delivered, [])
  fits(t, rig.ends, [{ again: true, figures: { hints: 0, failed: 1 } }])
})

t.test(
  'I14: the target has left the cluster → the hint goes to all owners, and is kept until the last has stored it',
  async t => {
    const rig = new HandoffRig({ subject: '0000abcd' })
    rig.listHints(0, [2])
    rig.page([key], record)
    t.same(rig.receivers, ['h1', 'h2', 'h3'])
    const requests = ['h1', 'h2', 'h3'].map(host => rig.take(host, 'replicate'))
    rig.reply(requests[0]!, stored)
    rig.reply(requests[0]!, stored)
    rig.reply(requests[1]!, stored)
    t.same(rig.delivered, [])
    rig.reply(requests[2]!, stored)
    fits(t, rig.delivered, [{ target: 0xabcd, key }])
    fits(t, rig.ends, [{ again: false, figures: { hints: 1 } }])
  }
)

t.test('I14: the target has left the cluster, and one owner is down → the hint is kept for a later run', async t => {
  const rig = new HandoffRig({ subject: '0000abcd', states: { h2: 'down' } })
  rig.listHints(0, [2])
  rig.page([key], record)
  t.same(rig.receivers, [])
  t.same(rig.delivered, [])
  fits(t, rig.ends, [{ again: true, figures: { failed: 1 } }])
})

t.test('handoff: the target is suspect → the run ends before any message is sent', async t => {
  const rig = new HandoffRig({ states: { h3: 'suspect' } })
  t.same(rig.sent, [])
  fits(t, rig.ends, [{ again: true }])
})

t.test('handoff: the target does not answer for 5 s → the hint is kept for a later run', async t => {
  const rig = new HandoffRig()
  rig.listHints(0, [2])
  rig.page([key], record)
  rig.run(4_900)
  t.same(rig.ends, [])
  rig.run(400)
  fits(t, rig.ends, [{ again: true, figures: { failed: 1 } }])
  t.same(rig.delivered, [])
})

t.test('handoff: a thread does not list its hints → the run ends after 5 s, and is repeated later', async t => {
  const rig = new HandoffRig({ threads: 2 })
  rig.listHints(0, [])
  t.same(rig.ends, [])
  rig.run(5_300)
  fits(t, rig.ends, [{ again: true }])
})
