// test: own process
import type { SessionData } from 'express-session'
import t, { type Test } from 'tap'
import { CarillonStore as SessionStore } from '../../api/adapters/express-session.ts'
import { createKeyv } from '../../api/adapters/keyv.ts'
import { CarillonStore as LimitStore } from '../../api/adapters/rate-limit.ts'
import { type TestStore, testStore } from '../../deploy/testing/test-store.ts'
import { isLikeUnixSeconds, UnixTimeWarnings } from '../../model/unix-time.ts'
import { fits, rejectsWith } from '../patterns.ts'

/** 2030-03-17 */
const exp = 1_900_000_000
const year = 365 * 86_400

/** @returns the warnings that the calls have caused */
async function warningsOf(t: Test, calls: (store: TestStore) => Promise<unknown>): Promise<string[]> {
  const store = await testStore({ timeoutMs: 60_000 })
  t.teardown(() => store.close())
  const texts: string[] = []
  const note = ({ code, message }: Error & { code?: string }): void => void (code === 'CARILLON_UNIX_TIME' && texts.push(message))
  process.on('warning', note)
  await calls(store)
  await new Promise(resolve => setImmediate(resolve))
  process.off('warning', note)
  return texts
}

const sessionWith = (maxAge?: number) =>
  ({ cookie: { originalMaxAge: maxAge ?? null, expires: maxAge && new Date(Date.now() + maxAge) } }) as SessionData

const inSeconds: Readonly<Record<string, (store: TestStore, bucket: string, ttl: number) => Promise<unknown>>> = {
  set: (store, bucket, ttl) => store.bucket(bucket).set('k', 1, { ttl }),
  put: (store, bucket, ttl) => store.bucket(bucket).put('k', 1, { ttl }),
  setBytes: (store, bucket, ttl) => store.bucket(bucket).setBytes('k', Buffer.from('v'), { ttl }),
  update: (store, bucket, ttl) => store.bucket(bucket).update('k', () => 1, { ttl }),
  touch: (store, bucket, ttl) => store.bucket(bucket).touch('k', ttl),
  batch: (store, bucket, ttl) => store.bucket(bucket).batch([{ op: 'set', key: 'k', value: 1, ttl }]),
  configure: (store, bucket, ttl) => store.bucket(bucket).configure({ ttl }),
  async apply(store, bucket, ttl) {
    await store.bucket(bucket).configure({ type: 'counter' })
    await store.bucket(bucket).apply('k', { increment: 1 }, { ttl })
  },
  job: (store, bucket, delay) => store.withJobs(bucket).update('k', (_, jobs) => (jobs.set('remind', null, { delay }), 1)),
  session: (store, bucket, ttl) => new SessionStore({ store, bucket, ttl }).set('k', sessionWith())
}

for (const [name, call] of Object.entries(inSeconds))
  t.test(`Unix time: as seconds of ${name}, twice → one warning with the bucket, and none for long durations`, async t => {
    const warnings = await warningsOf(t, async store => {
      for (const seconds of [3_600, 10 * year, 50 * year, 2 ** 31 - 1, 2 ** 31]) await call(store, `sound-${name}`, seconds)
      for (const seconds of [exp, exp + 1]) await call(store, `slip-${name}`, seconds)
    })
    fits(t, warnings, [new RegExp(`bucket slip-${name} is ${exp}, .* Unix time, .* 60 years: give the seconds from now`)])
  })

const inMilliseconds: Readonly<Record<string, (store: TestStore, ms: number) => Promise<unknown>>> = {
  'a ttl in the bucket keyv': (store, ms) => createKeyv(store).set('k', 1, ms),
  'the cookie lifetime set by maxAge or expires': (store, ms) => new SessionStore({ store }).set('k', sessionWith(ms)),
  'waitMs of a lock': async (store, waitMs) => (await store.lock('l', { waitMs })).release(),
  'the argument of advance': (store, ms) => store.advance(ms),
  'windowMs of a rate limit'(store, windowMs) {
    const limits = new LimitStore({ store })
    limits.init({ windowMs })
    return limits.increment('client')
  }
}

for (const [what, call] of Object.entries(inMilliseconds))
  t.test(`Unix time: as ${what}, twice → one warning that asks for milliseconds`, async t => {
    const warnings = await warningsOf(t, async store => {
      for (const ms of [60_000, 21 * 86_400_000, 1_000 * year, 1_000 * exp, 1_000 * exp + 1]) await call(store, ms)
    })
    fits(t, warnings, [new RegExp(`^${what} is ${1_000 * exp}, .* 60 years: give the milliseconds from now`)])
  })

t.test('Unix time: seconds where Keyv takes milliseconds → a warning, unless the number is round or far from now', async t => {
  const soon = 60_000 * Math.ceil(Date.now() / 6e7) + 30_000
  const warnings = await warningsOf(t, store => createKeyv(store, { bucket: 'tokens' }).set('k', 1, soon))
  fits(t, warnings, [/bucket tokens is \d+, .* of \d+ days: give the milliseconds/])
  const weeksMs = 21 * 86_400_000
  t.strictSame(
    [-1, 0, 3_600, 40 * 86_400 + 7_000].map(more => isLikeUnixSeconds(weeksMs + more, 1_000 * weeksMs)),
    [false, false, true, false]
  )
})

t.test('Unix time: as a ttl → the value is stored with that duration, as before', async t => {
  await warningsOf(t, async store => {
    await store.bucket('kept').set('k', 1, { ttl: exp })
    const { expiresMs } = (await store.bucket('kept').get('k'))!.siblings[0]!
    t.equal(Math.round((expiresMs! - store.wallMs()) / 1e6), exp / 1_000)
  })
})

t.test('Unix time: beyond the limit of a duration → the refusal names the slip', async t => {
  const error = { code: 'bad_request', message: /looks like a Unix time: give the seconds from now/ }
  await warningsOf(t, async store => {
    for (const name of ['set', 'touch', 'job', 'configure'])
      await rejectsWith(t, inSeconds[name]!(store, `late-${name}`, 1_000 * exp), error)
    await rejectsWith(t, store.lock('l', { ttl: exp }), error)
  })
})

t.test('Unix time: weeks in milliseconds where seconds are due → the refusal or warning names milliseconds', async t => {
  const dayMs = 86_400_000
  const warnings = await warningsOf(t, async store => {
    for (const name of ['set', 'touch', 'configure'])
      for (const ms of [30 * dayMs, 30 * dayMs - 7])
        await rejectsWith(t, inSeconds[name]!(store, `month-${name}`, ms), { message: /2147483648.*looks like milliseconds/ })
    await store.bucket('weeks').set('k', 1, { ttl: 21 * dayMs })
  })
  fits(t, warnings.slice(-1), [/bucket weeks is \d+, which looks like milliseconds, .* 57 years/])
})

t.test('Unix time: in 1,000 buckets → 64 warnings', async t => {
  const warnings = new UnixTimeWarnings()
  t.equal(Array.from({ length: 1_000 }, (_, at) => warnings.claim(`b${at}`)).filter(Boolean).length, 64)
})
