// test: slow, seconds 400, own process
import { request as httpRequest } from 'node:http'
import { text } from 'node:stream/consumers'
import { connect as connectToNats, headers, type NatsConnection } from 'nats'
import t from 'tap'
import { connect } from '../../api/client/client.ts'
import { until } from '../../bench/targets/waiting.ts'
import type { ActorDescription } from '../../runtime/actor.ts'
import { ask, freeBasePort, hostsUpIn, startCluster } from './cluster-rig.ts'
import { libraryOf, unlessInHistory } from './upgrades/earlier-build.ts'
import { heldHeader } from '../../api/nats/connection.ts'

/** As the manual advises: a second longer than the hosts' timeout. */
const patienceMs = 3_000

/** The last release whose clients do not tell the age of their writes. */
const withoutAges = '62bc5e00'

const earlier = (await unlessInHistory(withoutAges)) === false ? await libraryOf(withoutAges) : undefined
const cluster = await startCluster(t, { linksPort: (await freeBasePort()) + 1 })
const [healthy, frozen] = [cluster.hosts[0]!, cluster.hosts[2]!]
const servers = cluster.servers[2]!
const { tree } = await ask<{ tree: ActorDescription }>(frozen.httpPort, '/api/v1/actors')
const pids = {
  host: cluster.processOf(frozen.name)!.pid!,
  server: tree.children.find(({ name }) => name === 'nats-server')!.summary!['pid'] as number
}
type Part = keyof typeof pids
const signal = (name: NodeJS.Signals, ...parts: Part[]): void => parts.forEach(part => process.kill(pids[part], name))
const seesUp = (count: number, hosts = count === 3 ? cluster.hosts : cluster.hosts.slice(0, 2)) =>
  until(
    `${count} hosts are up`,
    async () =>
      (await Promise.all(hosts.map(host => ask(host.httpPort, '/api/v1/cluster').then(hostsUpIn, () => 0)))).every(
        up => up === count
      ),
    60_000
  )
const store = await connect({ servers: cluster.servers[0]!, timeoutMs: 20_000 })
t.teardown(() => store.close())
await store.admin('bucket-set', { bucket: 'orders', properties: { type: 'consistent', jobs: 'on' } })

/** @returns the text of a refusal, or '' */
async function send(nats: NatsConnection, subject: string, body: unknown, timeoutMs?: number): Promise<string> {
  const sent = headers()
  if (timeoutMs !== undefined) sent.set('Carillon-Timeout', String(timeoutMs))
  const reply = await nats.request(`carillon.${subject}`, JSON.stringify(body), {
    timeout: timeoutMs ?? patienceMs,
    headers: sent
  })
  return reply.headers?.has('Carillon-Code') === true ? reply.string() : ''
}

/** Closes its connection when it gives up. */
function put(path: string, body: unknown, waitMs = patienceMs): Promise<string> {
  const options = {
    method: 'PUT',
    agent: false,
    headers: { 'content-type': 'application/json' },
    signal: AbortSignal.timeout(waitMs)
  }
  return new Promise((resolve, reject) => {
    httpRequest(`http://127.0.0.1:${frozen.httpPort}/api/v1/buckets/${path}`, options, reply => resolve(text(reply)))
      .on('error', reject)
      .end(JSON.stringify(body))
  })
}

await t.test('a relay reports a silence past the timeout → changes are refused, and reads are served', async t => {
  const nats = await connectToNats({ servers })
  t.teardown(() => nats.close())
  const sent = headers()
  sent.set(heldHeader, String(patienceMs))
  const codeOf = async (subject: string) =>
    (await nats.request(`carillon.${subject}`, '', { timeout: 20_000, headers: sent })).headers?.get('Carillon-Code')
  const codes = await Promise.all(['kv.set.b.k', 'admin.feeds-reset', 'kv.get.b.k', 'admin.buckets'].map(codeOf))
  t.strictSame(codes, ['overloaded', 'overloaded', 'not_found', undefined])
})

const silences: readonly { name: string; before?: Part; parts: Part[] }[] = [
  { name: 'a host freezes', parts: ['host'] },
  { name: 'its nats-server freezes', parts: ['server'] },
  { name: 'both freeze', parts: ['host', 'server'] },
  { name: 'the nats-server of an absent host freezes', before: 'host', parts: ['server'] }
]

for (const [round, { name, before, parts }] of silences.entries()) {
  await t.test(`${name} → what its callers gave up is not carried out, and patient callers are not refused`, async t => {
    await seesUp(3)
    const nats = await connectToNats({ servers })
    const direct = await connectToNats({ servers: `127.0.0.1:${cluster.linksPortOf(frozen)}` })
    const [current, old] = await Promise.all([connect({ servers }), earlier?.connect({ servers })])
    t.teardown(async () => {
      signal('SIGCONT', 'host', 'server')
      await Promise.all([nats, direct, current, old].map(async each => each?.close()))
    })
    const bucket = `round${round}`
    const oldKeys = Array.from({ length: old === undefined ? 0 : 9 }, (_, at) => `old${at}`)
    if (before !== undefined) {
      signal('SIGSTOP', before)
      await seesUp(2)
      const refusal = await Promise.any([1, 2, 3, 4].map(() => send(nats, 'kv.set.other.idle', 1)))
      t.notMatch(refusal, /was paused/, 'an idle client is no silence')
    }
    signal('SIGSTOP', ...parts)
    const isHostFrozen = [before, ...parts].includes('host')
    const properties = { ttl: 600 }
    // After a long freeze their messages may be lost with a connection, so only a refusal is a fault.
    const patient: unknown[] = []
    const note = (outcome: unknown): void => void patient.push(outcome)
    send(nats, 'kv.set.other.nats', 1, 60_000).then(note, note)
    if (isHostFrozen) put('other/keys/http?replace=true', 1, 60_000).then(note, note)
    await Promise.allSettled([
      send(nats, `kv.set.${bucket}.single`, 'late'),
      send(nats, `kv.batch.${bucket}`, { operations: [{ op: 'set', key: 'batch', value: 'late' }] }),
      send(nats, 'kv.jobs.orders', { op: 'write', key: bucket, value: 'late' }),
      send(nats, 'admin.bucket-set', { bucket: `late-nats${round}`, properties }),
      current.admin('bucket-set', { bucket: `late-client${round}`, properties }, { timeoutMs: 2_000 }),
      ...oldKeys.map(key => old!.bucket(bucket).set(key, 'late')),
      ...(isHostFrozen
        ? [
            send(direct, `kv.set.${bucket}.direct`, 'late'),
            put(`${bucket}/keys/http?replace=true`, 'late'),
            put(`late-http${round}`, properties)
          ]
        : [])
    ])
    await seesUp(2)
    // Other hosts count the silence only from now on.
    if (parts.includes('server')) await send(nats, `kv.delete.${bucket}.single`, {}).catch(() => {})
    const keys = ['single', 'batch', 'direct', 'http', ...oldKeys]
    const url = (key: string): string => `http://127.0.0.1:${healthy.httpPort}/api/v1/buckets/${bucket}/keys/${key}?replace=true`
    for (const key of keys)
      await until(
        `${key} is set`,
        async () =>
          (await fetch(url(key), { method: 'PUT', headers: { 'content-type': 'application/json' }, body: '"newer"' })).ok
      )
    const isServed = async (): Promise<boolean> => (await send(nats, 'kv.set.other.after', 1).catch(() => 'timeout')) === ''
    signal('SIGCONT', ...parts)
    await until('writes are served again', isServed)
    signal('SIGCONT', 'host')
    await seesUp(3)
    const values = await Promise.all(keys.map(async key => (await store.bucket(bucket).get(key, { r: 3 }))?.value))
    t.strictSame(
      keys.filter((_, at) => values[at] !== 'newer'),
      [],
      'no key is undone'
    )
    t.notMatch(patient.join(), /was paused/, 'no patient caller is refused')
    t.equal(await store.bucket('orders').get(bucket), undefined, 'no job is written')
    t.notMatch(
      JSON.stringify(await ask(frozen.httpPort, '/api/v1/buckets')),
      new RegExp(`late-\\w+${round}`),
      'no bucket is changed'
    )
  })
}
