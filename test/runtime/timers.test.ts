import t from 'tap'
import type { TimerId } from '../../runtime/actor.ts'
import { limits } from '../../model/limits.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'
import fc from '../properties.ts'
import { actor, refOf, rig, root, tell } from './rig.ts'

t.test(
  'timers: any sets and cancels → they fire by time, then in the order in which they were set; cancelled ones never fire',
  t => {
    const step = fc.oneof(
      fc.record({ do: fc.constant('set' as const), delayMs: fc.integer({ min: 0, max: 20 }) }),
      fc.record({ do: fc.constant('cancel' as const), which: fc.nat(30) }),
      fc.record({ do: fc.constant('wait' as const), ms: fc.integer({ min: 0, max: 10 }) })
    )
    fc.assert(
      fc.property(fc.array(step, { maxLength: 60 }), steps => {
        const history: string[] = []
        const r = rig()
        r.system.start(root([actor('a', { history })]))
        const set: { readonly id: TimerId; readonly at: number; readonly text: string; cancelled: boolean }[] = []
        for (const [i, one] of steps.entries()) {
          tell(r, 'a', {
            kind: 'do',
            work: context => {
              if (one.do === 'set') {
                const text = `${i}`
                set.push({
                  id: context.after(one.delayMs, { kind: 'note', text }),
                  at: context.now() + one.delayMs,
                  text,
                  cancelled: false
                })
              } else if (one.do === 'cancel') {
                const timer = set[one.which]
                if (timer === undefined) return
                context.cancel(timer.id)
                if (!history.includes(`a:${timer.text}`)) timer.cancelled = true
              }
            }
          })
          if (one.do === 'wait') r.clock.advance(one.ms)
        }
        r.clock.advance(100)
        const expected = set.filter(timer => !timer.cancelled).toSorted((a, b) => a.at - b.at || Number(a.text) - Number(b.text))
        return (
          JSON.stringify(history.slice(1)) === JSON.stringify(expected.map(timer => `a:${timer.text}`)) &&
          r.system.timers.waiting === 0
        )
      })
    )
    t.end()
  }
)

t.test('timers: a timer expired while its actor was busy → it can still be cancelled', t => {
  const history: string[] = []
  const r = rig()
  r.system.start(root([actor('a', { history })]))
  let timer: TimerId = 0
  tell(r, 'a', { kind: 'do', work: context => void (timer = context.after(10, { kind: 'note', text: 'due' })) })
  // When the actor gets its turn, its control lane holds both messages, and the one that cancels is first.
  r.clock.after(10, () => undefined)
  r.clock.run(9)
  r.hostClock.pause()
  r.system.signal(refOf(r, 'a'), { kind: 'do', work: context => context.cancel(timer) })
  r.clock.run(20)
  r.hostClock.resume()
  r.clock.advance(0)
  t.same(history, ['+a'])
  t.end()
})

t.test('timers: cancelling a timer id again, or one of another actor → no other timer is affected', t => {
  const history: string[] = []
  const r = rig()
  r.system.start(root([actor('a', { history }), actor('b', { history })]))
  let first: TimerId = 0
  tell(r, 'a', {
    kind: 'do',
    work(context) {
      first = context.after(10, { kind: 'note', text: 'first' })
      context.cancel(first)
      context.after(10, { kind: 'note', text: 'second' })
      context.cancel(first)
    }
  })
  tell(r, 'b', { kind: 'do', work: context => context.cancel(first) })
  r.clock.advance(10)
  t.same(history, ['+a', '+b', 'a:second'])
  t.end()
})

t.test('timers: an actor crashes → its timers are removed', t => {
  const r = rig()
  r.system.start(root([actor('a', { history: [] })]))
  tell(r, 'a', {
    kind: 'do',
    work(context) {
      for (let i = 0; i < 1_000; i += 1) context.after(i, { kind: 'ping' })
    }
  })
  t.ok(r.system.timers.waiting > 900)
  tell(r, 'a', { kind: 'crash' })
  t.equal(r.system.timers.waiting, 0)
  t.end()
})

t.test('timers: too many timers, or a delay that is not a number → the actor crashes with an error that says so', t => {
  const r = rig()
  r.system.start(root([actor('a', { history: [] })]))
  tell(r, 'a', {
    kind: 'do',
    work(context) {
      for (let i = 0; i <= limits.timersPerActorMax; i += 1) context.after(1_000, { kind: 'ping' })
    }
  })
  tell(r, 'a', { kind: 'do', work: context => void context.after(Number.NaN, { kind: 'ping' }) })
  t.match(r.crashes[0]?.error, /a has reached its limit of 65536 timers/)
  t.match(r.crashes[1]?.error, /the delay is NaN: use 0 or more milliseconds/)
  t.end()
})

t.test(
  'system clock: a time that has passed, or is too far away → setTimeout gets a delay that it takes without a warning',
  async t => {
    const warnings = t.capture(process, 'emitWarning')
    const far = systemClock.after(2 ** 40, () => t.fail('the far timer fired'))
    for (const delayMs of [-3.5, Number.NaN, 0.2]) await new Promise<void>(resolve => systemClock.after(delayMs, resolve))
    far.cancel()
    t.same(warnings(), [])
  }
)

t.test('turnNow: time passes between turns → the reading of the last turn', t => {
  const r = rig()
  r.system.start(root([actor('a', { history: [] })]))
  r.clock.run(40)
  tell(r, 'a', { kind: 'note', text: '' })
  r.clock.run(90)
  t.strictSame([r.system.turnNow, r.hostClock.now()], [40, 90])
  t.end()
})
