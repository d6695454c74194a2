import { get } from 'node:http'
import type { Test } from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import type { StoreChange } from '../../../api/client/feeds/change-feed.ts'
import { fits, rejectsWith } from '../../patterns.ts'
import type { DoorRig } from './door-rig.ts'

interface Frame {
  readonly id: string | undefined
  readonly event: string | undefined
  readonly data: any
}

/** Changes of keys, with their values, at every door. */
export async function changes(t: Test, { cluster, http, kv, stores }: DoorRig): Promise<void> {
  const path = '/api/v1/buckets/fed/changes'

  await t.test('changes(): puts, a delete and an expiry at other hosts → each arrives with its value, in order', async t => {
    const feed = stores[0]!.bucket<unknown>('fed').changes({ prefix: 'a' })
    const got: StoreChange<unknown>[] = []
    const hasCome = (op: string, key: string): boolean => got.some(change => change.op === op && change.key === key)
    await feed.ready()
    void (async () => {
      for await (const change of feed) got.push(change)
    })()
    await http(1, 'PUT', '/api/v1/store/a1?bucket=fed', { value: { n: 1 } })
    await http(2, 'PUT', '/api/v1/store/b1?bucket=fed', { value: 'another prefix' })
    // Of changes in quick succession, only the last one may come.
    await until('the put of a1', () => hasCome('put', 'a1'))
    await http(2, 'PUT', '/api/v1/store/a2?bucket=fed&ttl=1', { value: 2 })
    await http(1, 'DELETE', '/api/v1/store/a1?bucket=fed')
    await until('the delete of a1 and the expiry of a2', () => hasCome('delete', 'a1') && hasCome('expire', 'a2'))
    await feed.return()
    const shown = got.map(({ op, key, value }) => [op, key, value])
    t.same(
      shown.filter(([, key]) => key === 'a1'),
      [
        ['put', 'a1', { n: 1 }],
        ['delete', 'a1', undefined]
      ]
    )
    const [expiry, ...before] = shown.filter(([, key]) => key === 'a2').reverse()
    t.same(expiry, ['expire', 'a2', undefined])
    // On a machine that stalls, the value may expire before it comes.
    if (before.length > 0) t.same(before, [['put', 'a2', 2]])
    t.notOk(got.some(({ repeated }) => repeated))
    fits(t, got[0], { siblings: [{ value: { n: 1 }, contentType: 'application/json' }], context: /./, position: /./ })
    await stores[1]!.bucket('fed').put('a1', 2, { context: got.findLast(({ key }) => key === 'a1')!.context })
    const { position } = got[0]!
    const resumed = stores[2]!.bucket<unknown>('fed').changes({ since: position, prefix: 'a' })
    for await (const change of resumed) if (change.key === 'a1' && change.value === 2) break
    await rejectsWith(t, stores[0]!.bucket('other').changes({ since: position }).next(), { code: 'bad_request' })
  })

  await t.test('GET …/changes → server-sent events; Last-Event-ID at another host → the rest', async t => {
    const first = frames(cluster.hosts[0]!.httpPort, `${path}?prefix=s`, 3)
    await first.begun
    for (const n of [1, 2]) await http(n, 'PUT', `/api/v1/store/s${n}?bucket=fed`, { value: n })
    const [start, one, two] = await first.frames
    fits(t, start, { id: /./, data: undefined })
    t.same([one!.data, two!.data].map(({ op, key, value }) => `${op} ${key} ${value}`).sort(), ['put s1 1', 'put s2 2'])
    await http(0, 'PUT', '/api/v1/store/s3?bucket=fed', { value: 3 })
    const rest = await frames(cluster.hosts[1]!.httpPort, `${path}?prefix=s3`, 1, two!.id).frames
    fits(t, rest, [{ id: /./, event: undefined, data: { op: 'put', key: 's3', value: 3, context: /./ } }])
    const all = await frames(cluster.hosts[2]!.httpPort, `${path}?since=first&prefix=s`, 4).frames
    t.same(all.flatMap(({ data }) => data?.key ?? []).sort(), ['s1', 's2', 's3'])
    t.equal(all.at(-1)!.event, 'current')
    for (const query of ['?since=nothing', `?since=${two!.id!.slice(0, -2)}`, '?after=1', '?prefix=a&prefix=b'])
      fits(t, await http(0, 'GET', path + query), { status: 400, json: { code: 'bad_request' } }, query)
    fits(t, await http(0, 'GET', `/api/v1/buckets/other/changes?since=${two!.id}`), {
      status: 400,
      json: { detail: /another bucket/ }
    })
  })

  await t.test('carillon.kv.changes.<bucket> → the next changes and a position', async t => {
    const ask = async (host: number, request: object) => {
      const { payload } = await kv(host, 'changes.fed', { payload: JSON.stringify(request) })
      return JSON.parse(payload.toString())
    }
    const { position } = await ask(0, { prefix: 'n' })
    await http(1, 'PUT', '/api/v1/store/n1?bucket=fed', { value: 'x' })
    const next = await ask(0, { prefix: 'n', since: position, wait_ms: 5_000 })
    fits(t, next, { changes: [{ op: 'put', key: 'n1', value: 'x', position: next.position }], position: /./ })
    fits(t, await ask(0, { prefix: 'n', since: next.position, wait_ms: 0 }), { changes: [] })
    fits(t, await ask(0, { since: 'nothing' }), { status: 400 })
    fits(t, await ask(0, { sinse: position }), { status: 400 })

    const one = { prefix: 'n', group: 'g', member: 'one', wait_ms: 5_000 }
    const begun = await ask(0, one)
    await http(1, 'PUT', '/api/v1/store/n2?bucket=fed', { value: 'x' })
    const { number: seen, changes } = await ask(1, { ...one, seen: begun.number })
    fits(t, await ask(0, { ...one, seen, handled: 0 }), { status: 400 })
    t.same((await ask(0, { ...one, seen, leave: true, handled: 0 })).changes, [])
    fits(t, await ask(1, { ...one, member: 'other' }), { changes: [{ key: changes[0].key, repeated: true }] }, 'handed over')
  })

  await t.test('a group over NATS: start, renewal, failure and a handler that runs out of time → attempts count', async t => {
    const ask = async (request: object) => {
      const payload = JSON.stringify({ prefix: 'j', group: 'jobs', member: 'one', start: 'first', ...request })
      return JSON.parse((await kv(0, 'changes.fed', { payload })).payload.toString())
    }
    let last = { number: 0, changes: [] as { key: string; attempt: number }[] }
    const next = async (report = {}): Promise<string[]> => {
      last = await ask({ seen: last.number, ...report })
      await until('a change', async () => last.changes.length > 0 || (last = await ask({ seen: last.number })).changes.length > 0)
      return last.changes.map(({ key, attempt }) => `${key} ${attempt}`)
    }
    await http(1, 'PUT', '/api/v1/store/j1?bucket=fed', { value: 'x' })
    t.same(await next(), ['j1 1'])
    const renewal = { seen: last.number, renew: true, keys: ['j1'] }
    fits(t, await ask(renewal), { changes: [], number: last.number, held: true })
    const wrong = [
      { start: 'last' },
      { keep: -1 },
      { failed: true },
      { keys: 'j1' },
      { keys: ['other'] },
      { handler_timeout_ms: 0 }
    ]
    for (const more of wrong) fits(t, await ask({ ...renewal, ...more }), { status: 400 }, JSON.stringify(more))
    t.same(await next({ failed: true }), ['j1 2'])
    await until('the time is over', async () => !(await ask({ seen: last.number, renew: true, handler_timeout_ms: 1 })).held)
    t.same(await next(), ['j1 3'])
    await ask({ seen: last.number, leave: true })
  })

  await t.test('a bucket may have one feed, and each is ended → the next one is admitted, at every door', async t => {
    const bucket = stores[0]!.bucket('single')
    await bucket.configure({ watchers: 1 })
    const ask = async (request: object) =>
      JSON.parse((await kv(0, 'changes.single', { payload: JSON.stringify(request) })).payload.toString())
    for (let round = 0; round < 3; round++) {
      const { position } = await ask({ wait_ms: 0 })
      t.same(await ask({ since: position, leave: true }), { changes: [], position })
    }
    fits(t, await ask({ leave: true }), { status: 400 })
    for (let round = 0; round < 4; round++) {
      const feed = bucket.changes()
      await feed.ready()
      await feed.return()
    }
    const stream = await fetch(`http://127.0.0.1:${cluster.hosts[0]!.httpPort}/api/v1/buckets/single/changes`)
    t.equal(stream.status, 200)
    await stream.body!.cancel()
    await until('the place of the stream is free', async () => (await ask({ wait_ms: 0 })).status === undefined, 4_000)
  })
}

/** Reads the first frames of a stream. `begun` resolves with the first one. */
function frames(
  port: number,
  path: string,
  count: number,
  lastSeen?: string
): { begun: Promise<void>; frames: Promise<Frame[]> } {
  let begin = (): void => {}
  const begun = new Promise<void>(resolve => (begin = resolve))
  const headers = lastSeen === undefined ? {} : { 'last-event-id': lastSeen }
  const all = new Promise<Frame[]>((resolve, reject) => {
    const request = get({ port, host: '127.0.0.1', path, headers, timeout: 15_000 }, response => {
      let text = ''
      response.setEncoding('utf8')
      response.on('data', chunk => {
        text += chunk
        const found = text
          .split('\n\n')
          .slice(0, -1)
          .filter(frame => !frame.startsWith('retry'))
          .map(frameOf)
        // A stream that continues begins with the position that it was given.
        const shown = lastSeen === undefined ? found : found.filter(({ data }) => data !== undefined)
        if (shown.length > 0) begin()
        if (shown.length < count) return
        request.destroy()
        resolve(shown)
      })
    })
    request.on('error', reject)
  })
  return { begun, frames: all }
}

function frameOf(text: string): Frame {
  const lines = new Map(text.split('\n').map(line => [line.slice(0, line.indexOf(':')), line.slice(line.indexOf(':') + 2)]))
  const data = lines.get('data')
  return { id: lines.get('id'), event: lines.get('event'), data: data === undefined ? undefined : JSON.parse(data) }
}
