import t from 'tap'
import { MessageQueue, Mailbox } from '../../runtime/scheduling/mailbox.ts'
import { throwsWith } from '../patterns.ts'
import fc from '../properties.ts'

t.test('mailbox: any puts and takes → a lane is a first-in first-out queue that refuses messages over its limit', t => {
  fc.assert(
    fc.property(fc.integer({ min: 1, max: 40 }), fc.array(fc.boolean(), { maxLength: 400 }), (limit, puts) => {
      const lane = new MessageQueue(limit)
      const model: number[] = []
      for (const [i, put] of puts.entries()) {
        if (put) {
          const taken = lane.put({ i }, i, i + 0.5, i % 3 === 0 ? `trace ${i}` : undefined)
          if (taken !== model.length < limit) return false
          if (taken) model.push(i)
        } else {
          const expected = model.shift()
          if (expected === undefined) continue
          const isExpected =
            (lane.item as { i: number }).i === expected &&
            lane.correlation === expected &&
            lane.deadlineMs === expected + 0.5 &&
            lane.traceparent === (expected % 3 === 0 ? `trace ${expected}` : undefined)
          if (!isExpected) return false
          lane.shift()
        }
        if (lane.length !== model.length) return false
      }
      return true
    })
  )
  t.end()
})

t.test('mailbox: a full data lane → control messages are still accepted, and taken first', t => {
  const mailbox = new Mailbox(2, 2)
  t.ok(mailbox.data.put('d1', 0, 0, undefined))
  t.ok(mailbox.data.put('d2', 0, 0, undefined))
  t.notOk(mailbox.data.put('d3', 0, 0, undefined))
  t.ok(mailbox.control.put('c1', 0, 0, undefined))
  t.ok(mailbox.control.put('c2', 0, 0, undefined))
  t.equal(mailbox.length, 4)
  const order: unknown[] = []
  for (let lane = mailbox.next; lane !== undefined; lane.shift(), lane = mailbox.next) order.push(lane.item)
  t.same(order, ['c1', 'c2', 'd1', 'd2'])
  t.end()
})

t.test('mailbox: a full data lane beside a lane for replies → replies are still accepted, and taken before other data', t => {
  const mailbox = new Mailbox(2, 2, 3)
  for (const name of ['d1', 'd2']) t.ok(mailbox.data.put(name, 0, 0, undefined))
  t.notOk(mailbox.data.put('d3', 0, 0, undefined))
  for (const name of ['r1', 'r2', 'r3']) t.ok(mailbox.replies.put(name, 0, 0, undefined))
  t.notOk(mailbox.replies.put('r4', 0, 0, undefined))
  t.ok(mailbox.control.put('c1', 0, 0, undefined))
  t.equal(mailbox.length, 6)
  const order: unknown[] = []
  for (let lane = mailbox.next; lane !== undefined; lane.shift(), lane = mailbox.next) order.push(lane.item)
  t.same(order, ['c1', 'r1', 'r2', 'r3', 'd1', 'd2'])
  t.equal(mailbox.length, 0)
  t.end()
})

t.test('mailbox: drop() → it reports each message, and empties the mailbox', t => {
  const mailbox = new Mailbox(8, 8)
  const replyTo = { address: 'h.t.a', correlation: 3, incarnation: 1 } as never
  mailbox.data.put({ kind: 'ask', replyTo }, 0, 0, undefined)
  mailbox.data.put({ kind: 'tell' }, 0, 0, undefined)
  const dropped: unknown[] = []
  mailbox.drop(item => dropped.push(item))
  t.same(dropped, [{ kind: 'ask', replyTo }, { kind: 'tell' }])
  t.equal(mailbox.length, 0)
  t.end()
})

t.test('mailbox: a take from an empty queue, or a put after its length was miscounted → a broken invariant', async t => {
  const lane = new MessageQueue(8)
  throwsWith(t, () => lane.shift(), { name: 'BrokenInvariant', message: /queue that has one/ })
  for (const item of ['a', 'b']) lane.put(item, 0, 0, undefined)
  lane.length -= 1
  throwsWith(t, () => lane.put('c', 0, 0, undefined), { name: 'BrokenInvariant', message: /never overwrites/ })
})
