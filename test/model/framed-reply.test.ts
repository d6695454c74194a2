import t from 'tap'
import { framedReply, membersOfFramed } from '../../model/framed-reply.ts'

t.test('framed reply: members and bytes → both come back, from any place in a buffer', async t => {
  const members = { next: 'schlüssel', same: [1], frame: Buffer.from([0, 1, 255]) }
  t.strictSame(membersOfFramed(Buffer.concat([Buffer.alloc(3), framedReply(members)]).subarray(3)), members)
})

t.test('framed reply: text, or a reply that ends within its JSON → it is not taken for one', async t => {
  const whole = framedReply({ frame: Buffer.alloc(0) })
  for (const reply of [Buffer.from('{"frame":1}'), ...[0, 1, 4, 5, 6].map(length => whole.subarray(0, length))])
    t.equal(membersOfFramed(reply), undefined)
})
