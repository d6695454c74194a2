import t from 'tap'
import { type Address, addressOf, sharedAddressOf } from '../../bus/bus.ts'
import { clientThread } from '../../bus/subjects/subject.ts'
import fc from '../properties.ts'

const secret = '0123456789abcdef0123456789abcdef'

t.test(
  'shared address: connections of one client → the same address, which starts with its secret; other threads → their own',
  async t => {
    t.equal(sharedAddressOf(`client.${secret}_home.store` as Address), `client.${secret}_each.store`)
    t.equal(sharedAddressOf(clientThread(`${secret}_a1b2`)), `client.${secret}_each`)
    for (const other of ['client.test.store', `client.${secret}.store`, `a.${secret}_home.store`, `client.short_home.store`])
      t.equal(sharedAddressOf(other as Address), other)
    const token = fc.stringMatching(/^[A-Za-z0-9_-]{1,64}$/)
    fc.assert(
      fc.property(token, token, (thread, actor) => {
        const given = addressOf(clientThread(thread), actor)
        const shared = sharedAddressOf(given)
        return shared === given || shared.slice(0, `client.${thread}`.length - 4) === `client.${thread}`.slice(0, -4)
      })
    )
  }
)
