import t from 'tap'
import { MemoryNetwork } from '../../bus/memory/memory-bus.ts'
import { type Message, threadAddressOf } from '../../bus/bus.ts'
import { VirtualClock } from '../../runtime/time/virtual-clock.ts'
import { actor, refOf, type ProbeMessage, rig, root, tell } from './rig.ts'

t.test(
  'I22: a process is paused for 30 s, and its successor takes over → each message is handled by one of them, and the old one receives none',
  async t => {
    const clock = new VirtualClock()
    const network = new MemoryNetwork({
      schedule: (delayMs, run) => clock.schedule(delayMs, clock.host('net'), run),
      random: () => 0.5
    })
    const client: string[] = []
    const paused: string[] = []
    const successor: string[] = []
    const address = threadAddressOf('h', 't')
    const a = rig({ clock, host: 'client', bus: network.bus(threadAddressOf('client', 't')) })
    a.system.start(root([actor('client', { history: client })]))
    const first = rig({ clock, host: 'h', bus: network.bus(address), incarnationBase: 1_000 })
    first.system.start(root([actor('x', { history: paused })]))
    const x = refOf(first, 'x')
    const ask = (correlation: number): void =>
      tell(a, 'client', {
        kind: 'do',
        work: context => context.send(x, { kind: 'ping', replyTo: context.replyRef<Message>(correlation) })
      })
    // A reference to this incarnation alone, and a timer that expires during the pause.
    let kept = x
    tell(first, 'x', {
      kind: 'do',
      work(context) {
        kept = context.replyRef<ProbeMessage>(7)
        context.after(10_000, { kind: 'note', text: 'timer' })
      }
    })
    ask(1)
    clock.advance(10)
    t.same(paused, ['+x', 'x:ping'])

    first.hostClock.pause()
    clock.advance(15_000)
    const second = rig({ clock, host: 'h', bus: network.bus(address), incarnationBase: 2_000 })
    second.system.start(root([actor('x', { history: successor })]))
    ask(2)
    tell(a, 'client', {
      kind: 'do',
      work: context => context.send({ ...kept }, { kind: 'ping', replyTo: context.replyRef<Message>(3) })
    })
    clock.advance(15_000)
    first.hostClock.resume()
    ask(4)
    clock.advance(1_000)

    t.same(successor, ['+x', 'x:ping', 'x:ping'], 'messages to the address go to the successor')
    t.same(paused.slice(2), ['x:timer'], 'the old process receives none of them')
    t.ok(client.includes('client?3 stale-incarnation'), 'a message to the old incarnation is returned')
    t.equal(second.crashes.length + first.crashes.length, 0)
  }
)

t.test(
  'I22: a process is paused for 30 s → its incarnation stays, each message is handled once, and timers that expired meanwhile fire once',
  async t => {
    const history: string[] = []
    const r = rig()
    r.system.start(root([actor('x', { history })]))
    const before = r.system.describe().children[0]!.incarnation
    tell(r, 'x', { kind: 'do', work: context => void context.after(10_000, { kind: 'note', text: 'timer' }) })
    r.hostClock.pause()
    r.system.send(refOf(r, 'x'), { kind: 'note', text: 'late' })
    r.system.send(refOf(r, 'x'), { kind: 'note', text: 'too late' }, 5_000)
    r.clock.advance(30_000)
    t.same(history, ['+x'])
    r.hostClock.resume()
    r.clock.advance(60_000)
    t.same(history.toSorted(), ['+x', 'x:late', 'x:timer'], 'a message whose deadline has passed is not handled')
    t.equal(r.system.describe().children[0]!.incarnation, before)
  }
)
