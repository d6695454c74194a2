import t from 'tap'
import { type ClaimReply, type ClaimRequest, LockClaim } from '../../../api/client/locks/lock-claim.ts'
import { BadRequest, PreconditionFailed, Timeout, Unavailable } from '../../../api/requests/errors.ts'
import { testStore } from '../../../deploy/testing/test-store.ts'
import { shownContext, shownDigest, shownRecord } from '../../../model/consistent/shown-value.ts'
import { fault } from '../../../model/fault.ts'
import { keyOfText, lockBucket } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { encodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { VirtualClock } from '../../../runtime/time/virtual-clock.ts'
import { fits, rejectsWith } from '../../patterns.ts'

const lost = fault('timeout', 'no reply', { outcome: 'indeterminate' })
const taken = (code: 'key_exists' | 'precondition_failed') => fault(code, 'held', { etag: '"1"', retryAfterMs: 4_000 })
const versionOf = (holder: string, modifiedMs: number) =>
  ({ vnode: 1, counter: 1, value: Buffer.from(holder), contentType: '', modifiedMs, expiresMs: 0, tombstone: false }) as const
const common = { strength: 'strong', answered: 2, epoch: '', receipt: undefined } as const
const got = (holder: string, atMs: number): ClaimReply => ({
  kind: 'got',
  siblings: encodeSiblings(shownRecord(versionOf(holder, atMs))),
  ...common
})
const etagAt = (atMs: number): string => shownDigest(versionOf('me', atMs)).toString(16)
const written = (atMs: number): ClaimReply => {
  const version = versionOf('me', atMs)
  return { kind: 'written', context: shownContext(version), digest: shownDigest(version), ...common }
}

/** A claim with a ttl of 10 s, whose requests the test answers. */
function scripted() {
  let sleptMs = 77
  const clock = Object.assign(new VirtualClock(), { sleptMs: () => sleptMs })
  const asked: { request: ClaimRequest; onReply(reply: ClaimReply): void }[] = []
  const events: string[] = []
  const terms = { key: keyOfText(lockBucket, 'a'), holder: Buffer.from('me'), ttlSeconds: 10, waitMs: 60_000, timeoutMs: 2_000 }
  const claim = new LockClaim(terms, {
    clock,
    random: () => 0,
    ask: (request, _, onReply) => asked.push({ request, onReply }),
    onTaken: () => 10_000,
    onHeld: () => events.push('held'),
    onEnded: ({ code }) => events.push(`${code} at ${clock.now()}`),
    onOver: () => events.push('over')
  })
  /** Waits for the next request, and answers it. */
  const answer = (reply: ClaimReply, afterMs = 0): ClaimRequest => {
    while (asked.length === 0 && clock.step());
    const { request, onReply } = asked.shift()!
    clock.advance(afterMs)
    onReply(reply)
    return request
  }
  return { claim, clock, events, answer, sleep: (ms: number) => (sleptMs += ms) }
}

t.test('lock: the replies to a take and a renewal are lost, but both were stored → it is held, without waiting', async t => {
  const { answer, events, clock } = scripted()
  answer(lost)
  fits(t, answer(taken('key_exists')), { mode: 'create' })
  answer(got('me', 1))
  fits(t, answer(written(2)), { mode: 'put', ifMatch: etagAt(1) })
  t.ok(clock.now() < 100)
  fits(t, answer(lost), { ifMatch: etagAt(2) })
  answer(taken('precondition_failed'))
  answer(got('me', 3))
  fits(t, answer(written(4)), { ifMatch: etagAt(3) })
  t.same(events, ['held'])
})

t.test('lock: a slow reply, and then none → it is lost 9 s after the take was sent', async t => {
  const { answer, events, clock } = scripted()
  answer(written(1), 1_500)
  clock.advance(60_000)
  t.same(events, ['held', 'timeout at 9000'])
})

t.test('lock: the reply to a take comes after its ttl → it counts only once it is renewed', async t => {
  const { answer, events } = scripted()
  answer(written(1), 9_500)
  t.same(events, [])
  answer(written(2))
  t.same(events, ['held'])
})

t.test('lock: the machine sleeps for longer than the ttl → it is overdue at once, and ends within a second', async t => {
  const { answer, events, clock, claim, sleep } = scripted()
  answer(written(1))
  sleep(9_000)
  t.ok(claim.isOverdue)
  clock.advance(1_000)
  t.same(events, ['held', 'timeout at 1000'])
})

t.test('lock: the machine sleeps for half of the ttl, several times → it is renewed early, and stays held', async t => {
  const { answer, events, clock, sleep } = scripted()
  for (const round of [0, 1, 2, 3]) {
    answer(written(round + 1))
    t.equal(clock.now(), round * 1_000)
    sleep(5_000)
  }
  t.same(events, ['held'])
})

t.test('lock: the machine sleeps while a take is in flight → it is not held; the wall clock goes back → no longer', async t => {
  const { answer, events, clock, sleep } = scripted()
  sleep(20_000)
  answer(written(1))
  t.same(events, [])
  answer(written(2))
  sleep(-3_600_000)
  clock.advance(60_000)
  t.same(events, ['held', 'timeout at 9000'])
})

t.test('lock: the caller gives up, and the reply to its take is lost → its own lock is deleted, but no other', async t => {
  for (const holder of ['me', 'other']) {
    const { answer, events, claim } = scripted()
    claim.end()
    answer(lost)
    answer(got(holder, 1))
    if (holder === 'me') fits(t, answer(written(2)), { kind: 'delete', ifMatch: etagAt(1) })
    t.same(events, ['unavailable at 0', 'over'])
  }
})

t.test('lock: a take is given up early, and arrives after the delete → the release outlasts it, and deletes again', async t => {
  const { answer, events, claim, clock } = scripted()
  answer(fault('unavailable', 'its host is gone', { outcome: 'indeterminate' }), 300)
  answer(written(1))
  claim.end()
  fits(t, answer(written(2)), { kind: 'delete', ifMatch: etagAt(1) })
  t.ok(clock.now() < 400, 'neither the grant nor the delete waits')
  t.notOk(events.includes('over'))
  fits(t, answer(lost), { kind: 'get' })
  t.equal(clock.now(), 300 + 2_000 + limits.lateMarginMs)
  answer(got('me', 3))
  fits(t, answer(written(4)), { kind: 'delete', ifMatch: etagAt(3) })
  t.equal(events.at(-1), 'over')
})

t.test('lock: a take was lost long ago, and a renewal just now → the release is one delete', async t => {
  const { answer, events, claim } = scripted()
  answer(lost)
  answer(written(1))
  answer(lost)
  claim.end()
  fits(t, answer(written(2)), { kind: 'delete' })
  t.equal(events.at(-1), 'over')
})

t.test('lock: a take was sent twice, and meets its own value → it is held, without waiting', async t => {
  const { answer, events } = scripted()
  answer({ ...taken('key_exists'), outcome: 'indeterminate' })
  fits(t, answer(got('me', 1)), { kind: 'get' })
  answer(written(2))
  t.same(events, ['held'])
})

t.test('store.lock: held for many times its ttl → renewed; released → its signal aborts, and a waiter gets it', async t => {
  const store = await testStore()
  t.teardown(() => store.close())
  const first = await store.lock('a', { ttl: 30 })
  const second = store.lock('a', { waitMs: Number.POSITIVE_INFINITY })
  await store.advance(120_000)
  t.notOk(first.signal.aborted)
  await t.rejects(store.lock('a', { waitMs: 0 }), Timeout)
  await first[Symbol.asyncDispose]()
  t.ok(first.signal.aborted)
  const { fence, signal } = await second
  await first.release()
  const unwatched = await store.lock('b')
  await unwatched.release()
  t.type(unwatched.signal.reason, Unavailable, 'a signal that is first read after the release')
  t.ok(fence > first.fence && !signal.aborted, 'a second release changes nothing')
  await t.rejects(store.lock('a', { waitMs: 0 }), Timeout)
})

t.test("store.lock: the caller's signal → ends the wait; close → ends waits and locks", async t => {
  const store = await testStore()
  const caller = new AbortController()
  const held = await store.lock('a', { ttl: 600, signal: caller.signal })
  const aborted = rejectsWith(t, store.lock('a', { signal: caller.signal }), { name: 'AbortError' })
  const waiting = t.rejects(store.lock('a'), Unavailable)
  caller.abort()
  await aborted
  await rejectsWith(t, store.lock('b', { signal: caller.signal }), { name: 'AbortError' })
  t.notOk(held.signal.aborted)
  await store.close()
  await waiting
  t.ok(held.signal.aborted)
  await t.rejects(store.lock('b'), Unavailable)
})

t.test('store.lock: another client deletes the lock → the holder learns it at its next renewal', async t => {
  const store = await testStore()
  t.teardown(() => store.close())
  const { signal } = await store.lock('a', { ttl: 60 })
  const bucket = store.bucket(lockBucket)
  await bucket.delete('a', { ifMatch: (await bucket.get('a'))!.etag })
  await store.advance(25_000)
  t.type(signal.reason, PreconditionFailed)
})

t.test('store.lock: a name or option that is not valid → BadRequest that names it', async t => {
  const store = await testStore()
  t.teardown(() => store.close())
  for (const options of [
    { ttl: 0 },
    { ttl: '5' },
    { ttl: 1e6 },
    { waitMs: -1 },
    { waitMs: Number.NaN },
    { signal: {} },
    { wait: 1 }
  ])
    await rejectsWith(t, store.lock('a', options as never), {
      code: 'bad_request',
      message: new RegExp(Object.keys(options)[0]!)
    })
  for (const name of ['', 5]) await t.rejects(store.lock(name as never), BadRequest)
})
