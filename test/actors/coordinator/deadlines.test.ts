import t from 'tap'
import { bucketOf } from '../../../model/key.ts'
import { fits } from '../../patterns.ts'
import { CoordinatorRig, key, recordBy, self } from './coordinator-rig.ts'

/** Time passes within a turn, so no timer fires before the next message is handled. */
function freeze({ clock, hostClock }: CoordinatorRig): void {
  hostClock.now = () => clock.now() + 3_000
}

for (const hasNoLists of [false, true])
  t.test(`I59: the thread freezes just before it mints, ${hasNoLists ? 'alone' : 'in a list'} → nothing is written`, async t => {
    const rig = new CoordinatorRig({ hasNoLists })
    const read = rig.store.read.bind(rig.store)
    rig.store.read = (...words) => (freeze(rig), read(...words))
    rig.put()
    fits(t, rig.replies, [{ fault: { code: 'timeout' } }])
    t.strictSame([read(0, key), rig.vnodeRequests, rig.crashes], [undefined, [], []])
  })

t.test('I59: a delete gets the reply to its read after a freeze → it makes no tombstone', async t => {
  const rig = new CoordinatorRig()
  rig.delete()
  freeze(rig)
  rig.answerAll({ kind: 'record', siblings: recordBy('h2', 1) })
  fits(t, rig.replies, [{ fault: { code: 'timeout' } }])
  t.notOk(rig.vnodeRequests.some(({ message }) => message.kind === 'replicate'))
})

t.test('I59: a consistent write gets its promises after a freeze → it proposes no value', async t => {
  const rig = new CoordinatorRig()
  rig.setBuckets({ [bucketOf(key)]: { version: 1, writer: self, properties: { type: 'consistent' } } })
  rig.put()
  freeze(rig)
  rig.answerAll({ kind: 'voted' })
  fits(t, rig.replies, [{ fault: { code: 'timeout', outcome: 'refused' } }])
  t.strictSame([rig.vnodeRequests, rig.crashes], [[], []])
})

t.test(
  'I59: a write and a get outlast their timeout in the mailbox → the write is refused, so that it can be retried',
  async t => {
    const rig = new CoordinatorRig()
    const resume = rig.suspend('coordinator')
    rig.put()
    rig.get()
    rig.run(3_000)
    resume()
    rig.run()
    fits(t, rig.replies, [{ fault: { code: 'overloaded', outcome: 'refused', detail: /delayed for too long/ } }])
    t.equal(rig.store.read(0, key), undefined)
  }
)
