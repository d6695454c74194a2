import t from 'tap'
import { addressOf, type Bus, type Receiver, refTo, threadAddressOf } from '../../bus/bus.ts'
import { heldMessagesMax, heldMsMax, StartingBus } from '../../deploy/threads/starting-bus.ts'
import { VirtualClock } from '../../runtime/time/virtual-clock.ts'

function rig() {
  const clock = new VirtualClock()
  const thread = { hasVnodes: false }
  const got: string[] = []
  let wire: Receiver
  const inner: Pick<Bus, 'listen'> = { listen: receiver => void (wire = receiver) }
  new StartingBus(inner as Bus, clock, () => thread.hasVnodes).listen({
    deliver: ({ message, budgetMs }) => void got.push(`${message.kind} ${budgetMs}`),
    delivered() {},
    unreachable() {},
    refused() {}
  })
  const send = (actor: string, budgetMs = 0): void => {
    const to = refTo(addressOf(threadAddressOf('h', 'data-0'), actor))
    wire.deliver({ to, lane: 'data', budgetMs, traceparent: undefined, message: { kind: actor } })
  }
  return { clock, thread, got, send }
}

t.test('starting bus: no vnodes yet → their messages wait, and keep their order and deadlines', async t => {
  const { clock, thread, got, send } = rig()
  for (const actor of ['vnode-3', 'list-server', 'coordinator']) send(actor, 500)
  send('vnode-4', 50)
  clock.advance(100)
  t.same(got.splice(0), ['coordinator 500'])
  thread.hasVnodes = true
  send('vnode-5')
  t.same(got, ['vnode-3 400', 'list-server 400', 'vnode-5 0'])
})

t.test('starting bus: the ring never comes → no more messages wait than the limit, and no longer', async t => {
  const { clock, got, send } = rig()
  for (let count = 0; count < heldMessagesMax + 2; count++) send('vnode-0')
  t.equal(got.length, 2)
  clock.advance(heldMsMax)
  t.equal(got.length, heldMessagesMax + 2)
})
