// Users log in at one server, and are known at the other until they log out.
import assert from 'node:assert/strict'
import { betterAuth } from 'better-auth'
import { memoryAdapter } from 'better-auth/adapters/memory'
import { magicLink } from 'better-auth/plugins'

const baseURL = 'http://localhost'

export async function betterAuthWorks(modules, store) {
  const bucket = store.bucket('auth')
  assert.equal((await bucket.properties()).type, 'consistent')
  const tables = { user: [], account: [], session: [], verification: [] }
  const links = []
  const servers = modules.map(({ secondaryStorage }) =>
    betterAuth({
      baseURL,
      secret: 'a secret of the test, which is long enough: 0123456789',
      database: memoryAdapter(tables),
      secondaryStorage,
      telemetry: { enabled: false },
      emailAndPassword: { enabled: true },
      plugins: [magicLink({ sendMagicLink: ({ url }) => links.push(url), rateLimit: { window: 60, max: 100 } })],
      rateLimit: { enabled: true, customRules: { '/ok': { window: 600, max: 7 } } }
    })
  )
  const call = (at, path, { cookie = '', body } = {}) => {
    const headers = { cookie, origin: baseURL, 'content-type': 'application/json', 'x-forwarded-for': '192.0.2.1' }
    const options = body === undefined ? { headers } : { headers, method: 'POST', body: JSON.stringify(body) }
    return servers[at % 2].handler(new Request(new URL(path, `${baseURL}/api/auth/`), options))
  }
  const cookieOf = reply => reply.headers.get('set-cookie')?.split(';')[0]
  const userAt = async (at, cookie) => (await (await call(at, 'get-session', { cookie })).json())?.user.email

  const signedUp = await call(0, 'sign-up/email', { body: { name: 'Ann', email: 'ann@example.com', password: 'ding dong bell' } })
  const cookie = cookieOf(signedUp)
  assert.equal(await userAt(1, cookie), 'ann@example.com')
  const { expiresMs } = (await bucket.get((await signedUp.json()).token)).siblings[0]
  assert.equal(Math.round((expiresMs - store.wallMs()) / 3_600_000), 7 * 24, 'a session expires after a week')
  await call(1, 'sign-out', { cookie, body: {} })
  assert.equal(await userAt(0, cookie), undefined)

  await call(0, 'sign-in/magic-link', { body: { email: 'bob@example.com' } })
  const clicks = await Promise.all(Array.from({ length: 10 }, (_, at) => call(at, links[0])))
  const cookies = clicks.map(cookieOf).filter(Boolean)
  assert.equal(cookies.length, 1, 'a link logs in once')
  assert.equal(await userAt(1, cookies[0]), 'bob@example.com')
  assert.deepEqual([tables.session, tables.verification], [[], []])

  const replies = await Promise.all(Array.from({ length: 20 }, (_, at) => call(at, 'ok')))
  assert.deepEqual(
    replies.map(({ status }) => status).sort((a, b) => a - b),
    [...Array(7).fill(200), ...Array(13).fill(429)]
  )
}

export async function fastifySessionWorks(modules, store) {
  let meanwhile
  for (const { app } of modules) {
    app.get('/login', async request => {
      await request.session.regenerate()
      request.session.options({ maxAge: 600_000 })
      request.session.user = request.query.user
      return 'welcome'
    })
    app.get('/logout', request => request.session.destroy().then(() => 'bye'))
    app.get('/me', async request => request.session.user ?? 'nobody')
    app.get('/slow', async request => {
      await meanwhile()
      request.session.user = 'slow'
      return 'done'
    })
  }
  const call = async (at, url, cookie = '') => {
    const reply = await modules[at].app.inject({ url, headers: { cookie, 'x-forwarded-proto': 'https' } })
    assert.equal(reply.statusCode, 200, reply.body)
    return { text: reply.body, cookie: reply.headers['set-cookie']?.split(';')[0] }
  }
  const userOf = async cookie => (await call(1, '/me', cookie)).text

  for (const [other, user] of [
    ['/me', 'slow'],
    ['/logout', 'nobody'],
    ['/login?user=bob', 'nobody']
  ]) {
    const { cookie } = await call(0, '/login?user=ann')
    assert.equal(await userOf(cookie), 'ann')
    let reply
    meanwhile = async () => (reply = await call(1, other, cookie))
    await call(0, '/slow', cookie)
    assert.equal(await userOf(cookie), user, `${other} during a slow request`)
    if (other.startsWith('/login')) assert.equal(await userOf(reply.cookie), 'bob')
  }

  const minutesLeft = []
  for await (const { siblings } of store.bucket('sessions').entries())
    minutesLeft.push(Math.round((siblings[0].expiresMs - store.wallMs()) / 60_000))
  assert.deepEqual(minutesLeft, [10, 10], 'sessions expire with their cookies')
}
