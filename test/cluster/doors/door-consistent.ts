import type { Test } from 'tap'
import { KeyExists, PreconditionFailed } from '../../../api/requests/errors.ts'
import { connectCluster } from '../../../cli/connection/nats-cluster.ts'
import { header } from '../../api/nats/raw-nats-client.ts'
import { run, TestTerminal } from '../../cli/test-terminal.ts'
import { fits } from '../../patterns.ts'
import type { DoorRig } from './door-rig.ts'

const path = '/api/v1/buckets/locks/keys'

/** Keys that behave like single copies, through every door. */
export async function consistentBucket(t: Test, { http, kv, stores, cluster }: DoorRig): Promise<void> {
  fits(t, await http(0, 'PUT', '/api/v1/buckets/locks', { type: 'consistent' }), { status: 200, json: { type: 'consistent' } })
  const locks = stores.map(store => store.bucket<string>('locks'))

  await t.test('consistent bucket: creates at every door at once → one succeeds, and all hosts show it at once', async t => {
    for (const key of ['a', 'b', 'c', 'd']) {
      const outcomes = await Promise.all([
        http(0, 'PUT', `${path}/${key}`, '"http-0"', { 'If-None-Match': '*' }).then(({ status }) => status === 201),
        http(1, 'POST', '/api/v1/store?bucket=locks', { key, value: 'http-1' }).then(({ status }) => status === 201),
        kv(2, `create.locks.${key}`, { payload: '"nats-2"' }).then(reply => header(reply, 'Nats-Service-Error-Code') === ''),
        ...locks.map((bucket, host) =>
          bucket.create(key, `client-${host}`).then(
            () => true,
            (error: unknown) => {
              if (error instanceof KeyExists) return false
              throw error
            }
          )
        )
      ])
      t.equal(outcomes.filter(Boolean).length, 1, `of ${outcomes.length} creates`)
      const values = await Promise.all(locks.map(bucket => bucket.get(key)))
      t.equal(new Set(values.map(found => String(found?.value))).size, 1)
      fits(t, values[0], { siblings: { length: 1 }, consistency: 'strong' })
    }
  })

  await t.test('consistent bucket: 60 updates at three hosts at once → a sequence without gaps', async t => {
    const numbers = stores.map(store => store.bucket<number>('locks'))
    const given = await Promise.all(
      Array.from({ length: 60 }, async (_, index) => (await numbers[index % 3]!.update('next', (last = 0) => last + 1))?.value)
    )
    t.same(
      given.toSorted((a, b) => a - b),
      Array.from({ length: 60 }, (_, index) => index + 1)
    )
  })

  await t.test('consistent bucket: compare and set, over HTTP and with the client → 412 with the present ETag', async t => {
    await http(0, 'PUT', `${path}/leader`, '"one"')
    const etag = (await http(1, 'GET', `${path}/leader`)).headers.get('etag')!
    fits(t, await http(2, 'PUT', `${path}/leader`, '"two"', { 'If-Match': etag }), { status: 201 })
    const refused = await http(0, 'PUT', `${path}/leader`, '"three"', { 'If-Match': etag })
    const present = (await http(1, 'GET', `${path}/leader`)).headers.get('etag')!
    fits(t, refused, { status: 412, json: { code: 'precondition_failed', etag: present } })
    await t.rejects(locks[0]!.put('leader', 'four', { ifMatch: etag.replaceAll('"', '') }), PreconditionFailed)
    t.equal((await http(2, 'DELETE', `${path}/leader`, undefined, { 'If-Match': present })).status, 204)
    t.equal(await locks[1]!.get('leader'), undefined)
  })

  await t.test('consistent bucket: a former holder writes with its context, at every door → 412, and the lock stays', async t => {
    const { context } = await locks[0]!.create('held', 'first')
    await locks[0]!.delete('held', { context })
    const { etag } = await locks[1]!.create('held', 'second')
    const headers = { 'Carillon-Context': context }
    const refused = { status: 412, json: { etag: `"${etag}"` } }
    fits(t, await http(0, 'DELETE', `${path}/held`, undefined, headers), refused)
    fits(t, await http(1, 'PUT', `${path}/held`, '"first"', { ...headers, 'If-Match': '*' }), refused)
    fits(t, await http(2, 'PUT', '/api/v1/store/held?bucket=locks', { value: 'first', context }), refused)
    const batch = await http(0, 'POST', '/api/v1/buckets/locks/batch', { operations: [{ op: 'delete', key: 'held', context }] })
    fits(t, batch.json.results, [{ status: 412 }])
    t.equal(header(await kv(1, 'delete.locks.held', { headers }), 'Nats-Service-Error-Code'), '412')
    await t.rejects(locks[2]!.put('held', 'first', { context }), PreconditionFailed)
    fits(t, await locks[0]!.get('held'), { value: 'second', etag })
  })

  await t.test(
    'consistent bucket: a lock on the command line → renewed and released with the ETag of its last write',
    async t => {
      const carillon = async (...words: string[]) => {
        const terminal = new TestTerminal(undefined, undefined, { servers: cluster.servers[0]! })
        terminal.connect = connectCluster
        const status = await run(terminal, ...words, '--bucket', 'locks', '--timeout', '20000', '--json')
        return { status, etag: status === 0 ? JSON.parse(terminal.out).etag : undefined }
      }
      const taken = await carillon('put', 'by-hand', 'me', '--create')
      const renewed = await carillon('put', 'by-hand', 'me', '--if-match', taken.etag)
      fits(t, [taken, renewed], [{ status: 0, etag: /^"\w+"$/ }, await carillon('get', 'by-hand')])
      t.equal((await carillon('put', 'by-hand', 'late', '--if-match', taken.etag)).status, 1)
      t.equal((await carillon('delete', 'by-hand', '--if-match', taken.etag)).status, 1)
      t.equal((await carillon('delete', 'by-hand', '--if-match', renewed.etag)).status, 0)
      t.equal(await locks[1]!.get('by-hand'), undefined)
    }
  )

  await t.test('consistent bucket: a session puts without a context after another writer → it replaces the value', async t => {
    const own = stores[0]!.session().bucket<string>('locks')
    await own.put('shared', 'mine')
    await locks[1]!.put('shared', 'theirs')
    await own.put('shared', 'mine again')
    t.equal((await own.get('shared'))?.value, 'mine again')
  })

  await t.test('consistent bucket: properties and operations that do not fit → 400 with the reason', async t => {
    const wrong: [change: object, expected: RegExp][] = [
      [{ type: 'plain' }, /cannot be changed/],
      [{ n: 2 }, /cannot have n set to 2/],
      [{ w: 1 }, /cannot have w set to 1: expected at least 2/],
      [{ resolver: 'last-write-wins' }, /cannot have resolver set to/]
    ]
    for (const [change, detail] of wrong)
      fits(t, await http(0, 'PUT', '/api/v1/buckets/locks', change), { status: 400, json: { detail } })
    fits(t, await http(0, 'DELETE', '/api/v1/buckets/locks'), { status: 400 })
    fits(t, await http(0, 'POST', `${path}/a`, { increment: 1 }), {
      status: 400,
      json: { detail: /the only operation that it supports is/ }
    })
  })
}
