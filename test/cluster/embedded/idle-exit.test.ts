// test: seconds 300
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import t, { type Test } from 'tap'
import { openStore } from '../../../index.ts'
import { rejectsWith } from '../../patterns.ts'
import { temporaryDirectory } from '../cluster-rig.ts'

const moduleAt = (path: string): string => new URL(`../../../${path}.js`, import.meta.url).href
const timeoutMs = 60_000

/** Runs a program with an open `store`. If nothing else keeps it alive during `await idle()`, Node ends it with status 13. */
function start(t: Test, data: string, shared: boolean, body: string) {
  const text = `import { openStore } from '${moduleAt('index')}'
    const options = ${JSON.stringify({ data, shared, timeoutMs })}
    const idle = () => new Promise(resolve => setTimeout(resolve, 300).unref())
    const store = await openStore({ ...options, allowExitOnIdle: true })
    const bucket = store.bucket('b')
    ${body}`
  const child = spawn(process.execPath, ['--input-type=module', '-e', text], { stdio: ['pipe', 'pipe', 'inherit'] })
  t.teardown(() => child.kill('SIGKILL'))
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]()
  const status = once(child, 'close').then(([code]) => code as unknown)
  return { child, status, line: async () => (await lines.next()).value as unknown }
}

for (const shared of [false, true])
  t.test(`allowExitOnIdle, shared ${shared}: each kind of use keeps the process alive; then it ends, and closes`, async t => {
    const data = temporaryDirectory(t)
    const { status, line } = start(
      t,
      data,
      shared,
      `const lock = await store.lock('l', { ttl: 600 })
      await idle()
      await lock.release()

      const other = await openStore(options)
      await idle()
      await other.close()

      for (const terms of [{}, { group: 'g' }]) {
        const feed = bucket.changes(terms)
        await feed.ready()
        await Promise.all([feed.next(), idle().then(() => bucket.set('k', 1))])
        await feed.return()
      }

      const watch = bucket.watch()[Symbol.asyncIterator]()
      await idle()
      await watch.return()

      const orders = store.withJobs('orders')
      const stop = new AbortController()
      const working = orders.work({ mail: () => idle().then(() => stop.abort()).then(idle) }, { signal: stop.signal })
      for (let turn = 0; turn < 3; turn++) await idle()
      await orders.update('later', (_, jobs) => (jobs.set('mail', null, { delay: 3600 }), 1))
      await orders.update('now', (_, jobs) => (jobs.set('mail', null), 1))
      await working

      const { createKeyv } = await import('${moduleAt('api/adapters/keyv')}')
      await createKeyv(store).set('k', 1, 3_600_000)
      await store.admin('buckets')
      const updates = Array.from({ length: 20 }, () => bucket.update('n', (n = 0) => n + 1))
      void Promise.all(updates).then(() => bucket.get('n')).then(({ value }) => console.log(value))`
    )
    t.strictSame([await line(), await status], ['20', 0])
    t.strictSame(
      ['lock', 'shared/socket'].filter(name => existsSync(join(data, name))),
      []
    )
  })

t.test('allowExitOnIdle: an idle holder ends → its guest takes over, and ends in turn', async t => {
  const data = temporaryDirectory(t)
  const waits = `console.log('open'); for await (const _ of process.stdin);`
  const holder = start(t, data, true, `await bucket.set('k', 'kept'); ${waits}`)
  await holder.line()
  const guest = start(t, data, true, `${waits} console.log((await bucket.get('k')).value)`)
  await guest.line()
  holder.child.stdin.end()
  t.equal(await holder.status, 0)
  guest.child.stdin.end()
  t.strictSame([await guest.line(), await guest.status], ['kept', 0])
})

t.test('allowExitOnIdle: after a call → no timer is left to wait for; a close is still awaited', async t => {
  const body = `await bucket.set('k', 1)
    console.log(process.getActiveResourcesInfo().includes('Timeout'))
    await store.close()
    console.log('closed')`
  const { status, line } = start(t, temporaryDirectory(t), false, body)
  t.strictSame([await line(), await line(), await status], ['false', 'closed', 0])
})

t.test('allowExitOnIdle: not a boolean → refused', async t => {
  await rejectsWith(t, openStore({ data: temporaryDirectory(t), allowExitOnIdle: 'yes' as never }), { code: 'bad_request' })
})
