import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect, headers } from 'nats'
import t, { type Test } from 'tap'
import { etcdProgram } from '../../bench/peers/etcd.ts'
import { natsServerPath } from '../../bench/peers/nats-kv.ts'
import { type PeerProgram, programPath } from '../../bench/peers/program.ts'
import { redisProgram } from '../../bench/peers/redis.ts'
import { type RunningPeer, startPeer } from '../../bench/peers/replicas.ts'
import { RespConnection } from '../../bench/peers/resp-connection.ts'
import { fits } from '../patterns.ts'
import { allValuesOf, expiresMsOf, stopHosts, TestCluster, valuesOf } from './test-cluster.ts'
import { run, TestTerminal } from './test-terminal.ts'

t.afterEach(stopHosts)

// Files that the servers themselves write, so that the parsers are tested against more than this project's idea of the formats.

function missing(program: PeerProgram): string | false {
  try {
    programPath(program)
    return false
  } catch (error) {
    return (error as Error).message
  }
}

function folderFor(t: Test): string {
  const folder = mkdtempSync(join(tmpdir(), 'carillon-import-'))
  t.teardown(() => rmSync(folder, { recursive: true, force: true }))
  return folder
}

async function imported(path: string, ...flags: string[]) {
  const cluster = new TestCluster()
  const terminal = new TestTerminal(cluster)
  const status = await run(terminal, 'import', path, ...flags)
  const json = async (key: string, bucket?: string) =>
    (await valuesOf(cluster, key, bucket)).map(text => JSON.parse(text) as unknown)[0]
  return { cluster, json, status, out: terminal.out, err: terminal.err }
}

/** Starts one server. `args` receives its ports and folder, and `open` resolves once the server answers. */
async function started<T>(
  t: Test,
  name: string,
  path: string,
  args: (ports: readonly number[], folder: string) => readonly string[],
  open: (port: number) => Promise<T>
): Promise<T> {
  const { found, running } = await startPeer(
    {
      name,
      ports: 2,
      commands: async (ports, folder) => [{ path, args: args(ports, folder) }],
      open: async ([port = 0], peer: RunningPeer) => ({ running: peer, found: await peer.wait(name, () => open(port)) })
    },
    undefined
  )
  t.teardown(() => running.stop())
  return found
}

t.test(
  'import of what redis-server saves: every type, small and large → the same values',
  { skip: missing(redisProgram) },
  async t => {
    const folder = folderFor(t)
    const redis = await started(
      t,
      'redis',
      programPath(redisProgram),
      ([port]) => [
        '--port',
        String(port),
        '--bind',
        '127.0.0.1',
        '--dir',
        folder,
        '--save',
        '',
        '--loglevel',
        'warning',
        '--enable-debug-command',
        'yes'
      ],
      async port => {
        const connection = await RespConnection.connect(port)
        await connection.call('PING')
        return connection
      }
    )
    t.teardown(() => redis.close())
    const many = Array.from({ length: 300 }, (_, at) => `element ${at}`)
    const numbers = Array.from({ length: 200 }, (_, at) => String(at * 40_000_000_000))
    const text = 'a text that repeats, '.repeat(300)
    /** Values whose order Redis keeps, with the JSON that they become. */
    const values: readonly (readonly [command: readonly string[], json: unknown])[] = [
      [['SET', 'number', '12345'], 12_345],
      [['SET', 'emoji 🔔', '"ding"'], 'ding'],
      [
        ['RPUSH', 'list', 'a', '-5', '300', '70000', '5000000000', 'x'.repeat(70)],
        ['a', '-5', '300', '70000', '5000000000', 'x'.repeat(70)]
      ],
      [
        ['RPUSH', 'long list', ...many, 'y'.repeat(3_000)],
        [...many, 'y'.repeat(3_000)]
      ],
      [
        ['SADD', 'few', '1', '-70000', '3'],
        ['-70000', '1', '3']
      ],
      [['HSET', 'hash', 'name', 'Alice', 'visits', '17', 'long', text], { name: 'Alice', visits: '17', long: text }],
      [['HSET', 'long hash', ...many.flatMap(each => [each, each])], Object.fromEntries(many.map(each => [each, each]))],
      [
        ['ZADD', 'scores', '1.5', 'b', '-inf', 'a', '1e20', 'c'],
        [
          ['a', '-inf'],
          ['b', 1.5],
          ['c', 1e20]
        ]
      ],
      [['ZADD', 'long scores', ...many.flatMap((each, at) => [String(at / 4), each])], many.map((each, at) => [each, at / 4])]
    ]
    const others: readonly (readonly string[])[] = [
      ['SET', 'text', text],
      ['SET', 'session', 'open', 'EX', '1000'],
      ['SADD', 'integers', ...numbers],
      ['SADD', 'set', ...many],
      ...many.slice(0, 120).map((each, at) => ['XADD', 'stream', `${1_000 + at}-1`, 'field', each, 'second', '2']),
      ['XADD', 'stream', '5000-0', 'other', 'x'],
      ['XDEL', 'stream', '1003-1'],
      ['XGROUP', 'CREATE', 'stream', 'group', '0'],
      ['XREADGROUP', 'GROUP', 'group', 'consumer', 'COUNT', '3', 'STREAMS', 'stream', '>'],
      // A large element gets a node of its own.
      ['DEBUG', 'QUICKLIST-PACKED-THRESHOLD', '1K'],
      ['RPUSH', 'plain', 'a', 'z'.repeat(2_000)],
      ['SAVE']
    ]
    for (const command of [...values.map(([command]) => command), ...others]) await redis.call(...command)

    const { cluster, json, status, out, err } = await imported(join(folder, 'dump.rdb'), '--in-flight', '8')
    t.strictSame([status, out], [0, `${values.length + 6} stored, 0 refused\n`], err)
    for (const [[, key = ''], expected] of values) t.strictSame(await json(key), expected, key)
    t.strictSame(await valuesOf(cluster, 'text'), [text])
    t.ok((await expiresMsOf(cluster, 'session')) > 0)
    t.strictSame(((await json('integers')) as string[]).toSorted(), numbers.toSorted())
    t.strictSame(((await json('set')) as string[]).toSorted(), many.toSorted())
    t.strictSame(await json('plain'), ['a', 'z'.repeat(2_000)])
    const stream = (await json('stream')) as { id: string; fields: Record<string, string> }[]
    t.equal(stream.length, 120)
    t.strictSame(stream[3], { id: '1004-1', fields: { field: 'element 4', second: '2' } })
    t.strictSame(stream.at(-1), { id: '5000-0', fields: { other: 'x' } })
  }
)

t.test('import of what etcd answers over HTTP → all keys, without those of a lease', { skip: missing(etcdProgram) }, async t => {
  const ask = async (port: number, path: string, body: object): Promise<string> => {
    const response = await fetch(`http://127.0.0.1:${port}/v3/${path}`, { method: 'POST', body: JSON.stringify(body) })
    if (!response.ok) throw new Error(await response.text())
    return response.text()
  }
  const all = { key: 'AA==', range_end: 'AA==' }
  const port = await started(
    t,
    'etcd',
    programPath(etcdProgram),
    ([client, member], folder) => [
      '--data-dir',
      join(folder, 'data'),
      '--listen-client-urls',
      `http://127.0.0.1:${client}`,
      '--advertise-client-urls',
      `http://127.0.0.1:${client}`,
      '--listen-peer-urls',
      `http://127.0.0.1:${member}`,
      '--initial-advertise-peer-urls',
      `http://127.0.0.1:${member}`,
      '--initial-cluster',
      `default=http://127.0.0.1:${member}`
    ],
    async port => ask(port, 'kv/range', all).then(() => port)
  )
  const put = (key: string, value: string, lease?: string) =>
    ask(port, 'kv/put', { key: Buffer.from(key).toString('base64'), value: Buffer.from(value).toString('base64'), lease })
  await put('/config/a', '{"port":80}')
  await put('/config/b', 'plain')
  const { ID: lease } = JSON.parse(await ask(port, 'lease/grant', { TTL: 500 })) as { ID: string }
  await put('/service/1', 'host', lease)
  const file = join(folderFor(t), 'etcd.json')
  writeFileSync(file, (await ask(port, 'lease/timetolive', { ID: lease })) + (await ask(port, 'kv/range', all)))
  const { cluster, status, out, err } = await imported(file)
  t.strictSame([status, out], [0, '3 stored, 0 refused\n'], err)
  t.strictSame(await allValuesOf(cluster, ['/config/a', '/config/b', '/service/1']), ['{"port":80}', 'plain', 'host'])
  t.ok((await expiresMsOf(cluster, '/service/1')) > 0)
})

t.test('import of a stream backup of a NATS bucket → the last values, without deleted and expired keys', async t => {
  const nats = await started(
    t,
    'nats',
    await natsServerPath(),
    ([port], folder) => ['-a', '127.0.0.1', '-p', String(port), '-js', '-sd', folder],
    port => connect({ servers: [`nats://127.0.0.1:${port}`] })
  )
  t.teardown(() => nats.close())
  const ask = async (subject: string, body: object): Promise<Record<string, unknown>> => {
    const { data } = await nats.request(subject, Buffer.from(JSON.stringify(body)), { timeout: 5_000 })
    const reply = JSON.parse(Buffer.from(data).toString('utf8')) as Record<string, unknown>
    if (reply['error'] !== undefined) throw new Error(JSON.stringify(reply['error']))
    return reply
  }
  const stream = async (name: string, subject: string, history: number, ageSeconds = 0) =>
    ask(`$JS.API.STREAM.CREATE.${name}`, {
      name,
      subjects: [subject],
      storage: 'file',
      max_msgs_per_subject: history,
      max_age: ageSeconds * 1e9,
      allow_rollup_hdrs: true
    })
  const put = (key: string, value: string) => nats.request(`$KV.users.${key}`, Buffer.from(value), { timeout: 5_000 })
  const mark = async (key: string, operation: 'DEL' | 'PURGE') => {
    const head = headers()
    head.set('KV-Operation', operation)
    if (operation === 'PURGE') head.set('Nats-Rollup', 'sub')
    await nats.request(`$KV.users.${key}`, undefined, { headers: head, timeout: 5_000 })
  }
  /** Writes the same two files as `nats stream backup`. */
  const backup = async (name: string): Promise<string> => {
    const folder = folderFor(t)
    const chunks: Uint8Array[] = []
    const inbox = `backup.${name}`
    const ended = new Promise<void>(resolve => {
      nats.subscribe(inbox, {
        callback: (_, message) => {
          if (message.data.length === 0) return resolve()
          chunks.push(Uint8Array.from(message.data))
          message.respond()
        }
      })
    })
    const { config, state } = await ask(`$JS.API.STREAM.SNAPSHOT.${name}`, { deliver_subject: inbox, no_consumers: true })
    await ended
    writeFileSync(join(folder, 'backup.json'), JSON.stringify({ config, state }))
    writeFileSync(join(folder, 'stream.tar.s2'), Buffer.concat(chunks))
    return folder
  }

  await stream('KV_users', '$KV.users.>', 5, 3_600)
  const many = Array.from({ length: 500 }, (_, at) => `many.${at}`)
  await Promise.all(many.map(key => put(key, `{"key":"${key}","text":"${'repeated '.repeat(20)}"}`)))
  for (const value of ['1', '2', '3']) await put('a', value)
  await put('deleted', 'x')
  await mark('deleted', 'DEL')
  await put('purged', 'x')
  await mark('purged', 'PURGE')
  await put('back', 'x')
  await mark('back', 'DEL')
  await put('back', 'again')
  await put('removed', 'x')
  // As “nats stream purge --subject”: no mark stays.
  await ask('$JS.API.STREAM.PURGE.KV_users', { filter: '$KV.users.removed' })
  await ask('$JS.API.STREAM.PURGE.KV_users', { filter: '$KV.users.many.0' })

  const { cluster, json, status, out, err } = await imported(await backup('KV_users'))
  t.strictSame([status, out], [0, '501 stored, 0 refused\n'], err)
  t.equal(await json('a', 'users'), 3)
  t.strictSame(await valuesOf(cluster, 'back', 'users'), ['again'])
  for (const key of ['deleted', 'purged', 'removed', 'many.0']) t.strictSame(await valuesOf(cluster, key, 'users'), [], key)
  fits(t, await json('many.499', 'users'), { key: 'many.499' })
  const expiresMs = await expiresMsOf(cluster, 'a', 'users')
  t.ok(expiresMs > Date.now() + 3_000_000 && expiresMs < Date.now() + 3_700_000, 'the age limit of the bucket')

  await stream('ORDERS', 'orders.>', 1)
  fits(t, await imported(await backup('ORDERS')), {
    status: 1,
    err: /a backup of the stream "ORDERS": only backups of key-value buckets/
  })
})
