import t from 'tap'
import { type AskTerms, type Request, type Steps, Task, Waiter, type Wake } from '../../../actors/repair/waiter.ts'
import { addressOf, type Ref, refTo, threadAddressOf } from '../../../bus/bus.ts'

type Reply = { readonly kind: 'stored' | 'minted'; readonly from: string }
type Question = { readonly kind: 'question'; readonly replyTo: Ref<Reply> }

/** One actor with a clock of its own. The test decides which requests get a reply. */
class Rig {
  nowMs = 0
  readonly sent: { readonly host: string; readonly id: number; readonly atMs: number }[] = []
  readonly timers = new Set<{ readonly atMs: number; readonly wake: Wake }>()
  /** What the requests' callbacks and the steps have seen, in order. */
  readonly events: unknown[] = []
  readonly #context = {
    correlation: 0,
    replyRef: (correlation: number) => ({ correlation }),
    send: (to: Ref, { replyTo }: Question) =>
      this.sent.push({ host: to.address.split('.')[0]!, id: replyTo.correlation, atMs: this.nowMs }),
    after: (delayMs: number, wake: Wake) => {
      const timer = { atMs: this.nowMs + delayMs, wake }
      this.timers.add(timer)
      return timer
    },
    cancel: (timer: never) => this.timers.delete(timer)
  }
  readonly waiter = new Waiter<Reply>(this.#context as never)
  readonly task = new Task<Reply, string>(this.waiter)

  request(host: string): Request<Question, Reply> {
    return {
      to: refTo(addressOf(threadAddressOf(host, 'system'), 'actor')),
      message: replyTo => ({ kind: 'question', replyTo }),
      onSilence: reason => this.events.push(`${host} ${reason}`)
    }
  }

  *ask(hosts: readonly string[], terms: Partial<AskTerms> = { withinMs: 100 }): Steps {
    const requests = hosts.map(host => this.request(host))
    const replies = yield* this.task.askEach(requests, { budgetMs: 50, ...terms })
    this.events.push(replies.map(reply => reply?.from))
  }

  run(...parts: Steps[]): void {
    function* steps(): Steps {
      for (const part of parts) yield* part
    }
    this.task.run(steps(), why => this.events.push(why ?? 'done'))
  }

  /** @param at the place of the request in `sent` */
  reply(at: number, kind: Reply['kind'] = 'stored'): void {
    this.#context.correlation = this.sent[at]!.id
    this.waiter.receive({ kind, from: this.sent[at]!.host })
  }

  lose(at: number): void {
    this.#context.correlation = this.sent[at]!.id
    this.waiter.undelivered('overloaded')
  }

  runUntil(endMs: number): void {
    for (;;) {
      const [timer] = [...this.timers].filter(({ atMs }) => atMs <= endMs).sort((a, b) => a.atMs - b.atMs)
      if (timer === undefined) break
      this.timers.delete(timer)
      this.nowMs = timer.atMs
      this.waiter.receive(timer.wake)
    }
    this.nowMs = endMs
  }
}

t.test('waiter: replies in any order → in the order of the requests, and no timer is left', async t => {
  const rig = new Rig()
  rig.run(rig.ask(['a', 'b']), rig.ask([]))
  rig.reply(1)
  t.strictSame([rig.events, rig.task.missing], [[], ['a']])
  rig.reply(0)
  t.strictSame([rig.events, rig.timers.size], [[['a', 'b'], [], 'done'], 0])
})

t.test('waiter: one request undelivered, one overdue → gaps; their late replies do not answer the next step', async t => {
  const rig = new Rig()
  rig.run(rig.ask(['a', 'b', 'c']), rig.ask(['a']))
  rig.lose(0)
  rig.reply(2)
  rig.runUntil(100)
  for (const at of [0, 1, 2]) rig.reply(at)
  t.strictSame(rig.events, ['a overloaded', 'b overdue', [undefined, undefined, 'c']])
  t.strictSame(rig.task.missing, ['a'])
})

t.test('waiter: a write is minted → it still waits for the outcome of the disk', async t => {
  const rig = new Rig()
  rig.run(rig.ask(['a']))
  rig.reply(0, 'minted')
  t.strictSame(rig.events, [])
  rig.reply(0)
  t.strictSame(rig.events, [['a'], 'done'])
})

t.test('waiter: two in flight → each reply frees a place, but not after the deadline or once it is enough', async t => {
  const late = new Rig()
  late.run(late.ask(['a', 'b', 'c', 'd'], { withinMs: 100, inFlightMax: 2 }))
  t.equal(late.sent.length, 2)
  late.reply(0)
  late.runUntil(100)
  t.strictSame(late.events, ['b overdue', 'c overdue', ['a', undefined, undefined, undefined], 'done'])
  t.equal(late.sent.length, 3)

  const full = new Rig()
  full.run(full.ask(['a', 'b'], { withinMs: 100, inFlightMax: 1, isEnough: () => full.sent.length > 0 }))
  full.reply(0)
  t.strictSame(full.events, [['a', undefined], 'done'])
})

t.test('waiter: repeats → sent again after silence or a loss, up to the limit; a reply to the first attempt counts', async t => {
  const rig = new Rig()
  const repeats = { attemptsMax: 3, replyMs: (attempt: number) => 10 * 2 ** attempt, undeliveredMs: 3 }
  rig.run(rig.ask(['a', 'b'], { repeats }))
  rig.lose(0)
  rig.runUntil(12)
  rig.reply(1)
  rig.runUntil(1_000)
  t.strictSame(
    rig.sent.map(({ host, atMs }) => `${host} ${atMs}`),
    ['a 0', 'b 0', 'a 3', 'b 10', 'a 23']
  )
  t.strictSame(rig.events, ['a overdue', [undefined, 'b'], 'done'])
})

t.test('waiter: abandoned from outside, or stopped by a step → ends once, and takes no further step', async t => {
  for (const wait of ['ask', 'pause'] as const) {
    const rig = new Rig()
    rig.run(wait === 'ask' ? rig.ask(['a']) : rig.task.pause(10), rig.ask(['b']))
    rig.task.abandon('first')
    rig.task.abandon('second')
    if (wait === 'ask') rig.reply(0)
    rig.runUntil(1_000)
    t.strictSame([rig.events, rig.sent.length], [['first'], wait === 'ask' ? 1 : 0], wait)
  }
  const rig = new Rig()
  function* refuse(): Steps {
    yield* rig.task.pause(10)
    rig.task.stop('refused')
  }
  rig.run(refuse(), rig.ask(['b']))
  rig.runUntil(1_000)
  t.strictSame([rig.events, rig.sent], [['refused'], []])
})

t.test('waiter: a step throws → the actor crashes', async t => {
  const rig = new Rig()
  function* crash(): Steps {
    yield* rig.ask(['a'])
    throw new RangeError('a bug')
  }
  rig.run(crash())
  t.throws(() => rig.reply(0), RangeError)
})
