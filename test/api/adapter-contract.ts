import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { promisify } from 'node:util'
import express, { type Express } from 'express'
import { type Options, rateLimit } from 'express-rate-limit'
import session from 'express-session'
import type { Test } from 'tap'
import { CarillonStore as SessionStore } from '../../api/adapters/express-session.ts'
import { createKeyv } from '../../api/adapters/keyv.ts'
import { CarillonStore as RateLimitStore } from '../../api/adapters/rate-limit.ts'
import type { Store } from '../../index.ts'

declare module 'express-session' {
  interface SessionData {
    visits: number
  }
}

/** Two clients of one store. */
export interface AdaptedStores {
  readonly stores: readonly [Store, Store]
  /** Lets time pass until the condition holds. */
  after(ms: number, what: string, holds: () => Promise<boolean>): Promise<void>
}

const upTo = (count: number): number[] => Array.from({ length: count }, (_, index) => index + 1)
const idOf = (cookie: string): string => /=s%3A([^.]+)/.exec(cookie)![1]!
const ascending = (a: number, b: number): number => a - b

/** Starts an app for each store. @returns a function that calls the apps in turn */
async function serve(t: Test, stores: readonly Store[], setUp: (app: Express, store: Store) => void) {
  const urls: string[] = []
  for (const store of stores) {
    const app = express()
    setUp(app, store)
    const server = app.listen(0, '127.0.0.1')
    t.teardown(() => server.close().closeAllConnections())
    await once(server, 'listening')
    urls.push(`http://127.0.0.1:${(server.address() as AddressInfo).port}`)
  }
  let turn = 0
  return async (path: string, cookie = '') => {
    const response = await fetch(urls[turn++ % urls.length] + path, { headers: { cookie } })
    const { status, headers } = response
    return { status, headers, text: await response.text(), cookie: headers.get('set-cookie')?.split(';')[0] ?? cookie }
  }
}

/** @param pause called by `/slow` between loading the session and ending the request */
function sessionApps(t: Test, stores: readonly Store[], prefix: string, pause = async () => {}) {
  return serve(t, stores, (app, store) => {
    const options = { secret: 'secret', resave: false, saveUninitialized: false, cookie: { maxAge: 600_000 } }
    app.use(session({ store: new SessionStore({ store, prefix }), ...options }))
    app.get('/visit', ({ session, query }, response) => {
      if (query['maxAge'] !== undefined) session.cookie.maxAge = Number(query['maxAge'])
      response.json((session.visits = (session.visits ?? 0) + 1))
    })
    app.get('/look', ({ session }, response) => response.json(session.visits ?? 0))
    app.get('/slow', async ({ session, query }, response) => {
      await pause()
      if (query['visits'] !== undefined) session.visits = Number(query['visits'])
      response.end()
    })
    app.get('/logout', ({ session }, response, next) => session.destroy(error => (error ? next(error) : response.end())))
    app.get('/login', async (request, response) => {
      await promisify(request.session.regenerate.bind(request.session))()
      response.json((request.session.visits = 100))
    })
  })
}

export async function sessionContract(t: Test, { stores, after }: AdaptedStores): Promise<void> {
  await t.test('express-session: 70 saves in a row, then 70 at once, at two apps → one version, no failure', async t => {
    const call = await sessionApps(t, stores, 'saves:')
    const { cookie } = await call('/visit')
    const seen = [1]
    while (seen.length < 70) seen.push(Number((await call('/visit', cookie)).text))
    t.strictSame(seen, upTo(70))
    const replies = await Promise.all(upTo(70).map(turn => call(turn % 3 === 0 ? '/look' : '/visit', cookie)))
    t.strictSame(new Set(replies.map(({ status }) => status)), new Set([200]))
    t.ok(Number((await call('/look', cookie)).text) > 70)
    t.equal((await stores[0].bucket('sessions').get(`saves:${idOf(cookie)}`))?.siblings.length, 1)
  })

  await t.test('express-session: a request that ends after a save or a logout → undoes neither', async t => {
    let meanwhile = async () => {}
    const call = await sessionApps(t, stores, 'slow:', () => meanwhile())
    for (const [slow, other, visits] of [
      ['/slow', '/visit', '2'],
      ['/slow', '/logout', '0'],
      ['/slow?visits=9', '/logout', '0'],
      ['/slow?visits=9', '/login', '0'],
      ['/slow?visits=9', '/look', '9']
    ] as const) {
      const { cookie } = await call('/visit')
      meanwhile = async () => void (await call(other, cookie))
      t.equal((await call(slow, cookie)).status, 200)
      t.equal((await call('/look', cookie)).text, visits, `${other} during ${slow}`)
    }
  })

  await t.test('express-session: touches at the moment of a save, and both at that of a logout → neither is undone', async t => {
    const [one, other] = stores.map(store => new SessionStore({ store, prefix: 'race:' })) as [SessionStore, SessionStore]
    const data = (visits: number) => ({ cookie: { originalMaxAge: null }, visits })
    for (const turn of upTo(10)) {
      const id = `s${turn}`
      const amidTouches = (work: () => Promise<void>) =>
        Promise.all([one.touch(id, data(1)), work(), other.touch(id, data(1)), one.touch(id, data(1))])
      await one.set(id, data(1))
      await amidTouches(() => other.set(id, data(2)))
      t.strictSame(await one.get(id), data(2))
      const loaded = one.createSession({ sessionID: id } as never, data(3))
      await Promise.all([one.set(id, loaded), amidTouches(() => other.destroy(id))])
      t.equal(await one.get(id), null)
    }
  })

  await t.test('express-session: regenerate → a new id, and the old one is gone; all, length and clear → one prefix', async t => {
    const call = await sessionApps(t, stores, 'all:')
    const [own, foreign] = ['all:', 'foreign:'].map(prefix => new SessionStore({ store: stores[1], prefix }))
    await foreign!.set('id', { cookie: { originalMaxAge: null }, visits: 5 })
    const before = await call('/visit')
    const { cookie } = await call('/login', before.cookie)
    t.strictSame([(await call('/look', before.cookie)).text, (await call('/look', cookie)).text], ['0', '100'])
    await call('/visit')
    await after(0, 'the listing has the new sessions', async () => (await own!.length()) + (await foreign!.length()) >= 3)
    const all = (await own!.all()).toSorted((a, b) => a.visits - b.visits)
    t.strictSame(
      all.map(({ visits }) => visits),
      [1, 100]
    )
    t.equal(all[1]!.id, idOf(cookie))
    t.equal(await new Promise(resolve => void own!.length((_, count) => resolve(count))), 2)
    await own!.clear()
    t.strictSame([await own!.length(), await foreign!.length(), (await call('/look', cookie)).text], [0, 1, '0'])
  })

  await t.test('express-session: the cookie expires → so does the session', async t => {
    const call = await sessionApps(t, stores, 'ends:')
    const [short, long] = [await call('/visit?maxAge=500'), await call('/visit')]
    const sessions = new SessionStore({ store: stores[0], prefix: 'ends:' })
    await after(500, 'one session has expired', async () => (await sessions.get(idOf(short.cookie))) === null)
    t.strictSame([(await call('/look', short.cookie)).text, (await call('/look', long.cookie)).text], ['0', '1'])
  })
}

export async function rateLimitContract(t: Test, { stores, after }: AdaptedStores): Promise<void> {
  const limitedApps = (t: Test, prefix: string, options: Partial<Options>) =>
    serve(t, stores, (app, store) => {
      const limiter = rateLimit({ store: new RateLimitStore({ store, prefix }), windowMs: 600_000, ...options })
      app.get('/reset', async (request, response) => response.json(await limiter.resetKey(request.ip!)))
      app.get('/hits', async (request, response) => response.json((await limiter.getKey(request.ip!))?.totalHits ?? 0))
      app.get('/:status', limiter, ({ params }, response) => response.sendStatus(Number(params['status'])))
    })

  await t.test('rate limit: 100 calls at once at two apps, 40 allowed → exactly 40 pass; resetKey → a new window', async t => {
    const call = await limitedApps(t, 'exact:', { limit: 40 })
    const replies = await Promise.all(upTo(100).map(() => call('/200')))
    const passed = replies.filter(({ status }) => status === 200)
    t.strictSame(passed.map(({ headers }) => 40 - Number(headers.get('x-ratelimit-remaining'))).toSorted(ascending), upTo(40))
    const refused = replies.filter(({ status }) => status === 429)
    t.equal(refused.length, 60)
    const waitSeconds = Number(refused[0]!.headers.get('retry-after'))
    t.ok(waitSeconds > 500 && waitSeconds <= 601, `retry after ${waitSeconds} s`)
    t.equal((await call('/hits')).text, '100')
    await call('/reset')
    t.equal((await call('/200')).headers.get('x-ratelimit-remaining'), '39')
  })

  await t.test('rate limit: skipFailedRequests → only the others count', async t => {
    const call = await limitedApps(t, 'skips:', { limit: 100, skipFailedRequests: true })
    await Promise.all(upTo(30).map(turn => call(turn % 3 === 0 ? '/200' : '/400')))
    await after(0, 'the failed calls are taken back', async () => (await call('/hits')).text === '10')
    t.equal((await call('/200')).headers.get('x-ratelimit-remaining'), '89')
  })

  await t.test('rate limit: the window ends → calls pass again', async t => {
    const call = await limitedApps(t, 'ends:', { limit: 1, windowMs: 500 })
    await after(0, 'a call is refused', async () => (await call('/200')).status === 429)
    await after(500, 'a call passes, although refused ones went on', async () => (await call('/200')).status === 200)
    t.pass()
  })
}

export async function keyvContract(t: Test, { stores }: AdaptedStores): Promise<void> {
  await t.test('Keyv: 70 sets of a key by two clients → the last wins; clear → no other namespace is touched', async t => {
    const caches = stores.map(store => createKeyv<number>(store, { namespace: 'a' }))
    const others = ['a:b', 'ab', ''].map(namespace => createKeyv<number>(stores[0], { namespace }))
    for (const turn of upTo(70)) await caches[turn % 2]!.set('b:key', turn)
    t.equal(await caches[1]!.get('b:key'), 70)
    for (const other of others) await other.set('key', 1)
    await caches[0]!.clear()
    t.equal(await caches[1]!.has('b:key'), false)
    t.strictSame(await Promise.all(others.map(other => other.get('key'))), [1, 1, 1])
  })

  await t.test('Keyv: any two calls on a key, the first not awaited → the same results as one after the other', async t => {
    const cache = createKeyv<string>(stores[0], { namespace: 'order' })
    const calls = Object.entries<(key: string) => Promise<unknown>>({
      set: key => cache.set(key, 'one'),
      setMany: key => cache.setMany([{ key, value: 'many' }]),
      failingSet: key => cache.set(key, 'x'.repeat(600_000)),
      // What a delete returns after a failed set depends on which of them removes the old value.
      delete: async key => void (await cache.delete(key)),
      deleteMany: async key => void (await cache.deleteMany([key])),
      get: key => cache.get(key),
      hasMany: key => cache.hasMany([key])
    })
    const results = (isAwaited: boolean, old: string | undefined) =>
      calls.flatMap(([one, first]) =>
        calls.map(async ([other, second]) => {
          const key = `${one} ${other} ${old} ${isAwaited}`
          if (old !== undefined) await cache.set(key, old)
          const replies = await Promise.all([isAwaited ? await first(key) : first(key), second(key)])
          return [one, other, ...replies, await cache.get(key)]
        })
      )
    for (const old of ['old', undefined])
      t.strictSame(await Promise.all(results(false, old)), await Promise.all(results(true, old)))
  })
}
