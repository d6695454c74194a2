import t from 'tap'
import type { DecidedRequest } from '../../../actors/coordinator/votes/decided-request.ts'
import { LockLeases } from '../../../actors/coordinator/votes/lock-leases.ts'
import { keyOfText, lockBucket } from '../../../model/key.ts'
import { holderOf } from '../../../model/consistent/lock-holder.ts'

const takenMs = 1_000_000
const request = { kind: 'put', key: keyOfText(lockBucket, 'a'), mode: 'create', ifMatch: '', ttlSeconds: 60 }
const take = { request, stored: { value: Buffer.from('"rival"'), contentType: '' } } as unknown as DecidedRequest

/** For some times on the wall clock: whether a coordinator that has just started gives away a lock of 60 s. */
function isFreeAt(takenIn: string | undefined, opening: string | undefined): boolean[] {
  const times = { modifiedMs: takenMs, expiresMs: takenMs + 60_000 }
  const held = { vnode: 9, counter: 1, value: holderOf('claim', takenIn), contentType: '', tombstone: false, ...times }
  return [-5_000, 59_999, 60_000].map(
    ms => new LockLeases().effectsOf([take], held, takenMs + 1, { nowMs: 0, wallMs: takenMs + ms, opening })[0]!.isChange
  )
}

t.test('lease: taken in an earlier opening of the store → free after its ttl, or if the wall clock went back', async t => {
  t.same(isFreeAt('first', 'second'), [true, false, true])
})

t.test('lease: its holder may be alive, and the coordinator has restarted → the wall clock frees nothing', async t => {
  for (const [takenIn, opening] of [['first', 'first'], [undefined, 'first'], ['first', undefined], []])
    t.same(isFreeAt(takenIn, opening), [false, false, false], `${takenIn} ${opening}`)
})
