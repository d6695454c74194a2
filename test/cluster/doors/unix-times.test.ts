import { connect, headers } from 'nats'
import t from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { fits } from '../../patterns.ts'
import { RecoverySite, stepMsMax } from '../storage/recovery-site.ts'

/** 2030-03-17 */
const exp = 1_900_000_000

t.test('Unix time: as a duration over HTTP, NATS and in commands → accepted, with one warning for each bucket', async t => {
  const site = await RecoverySite.start(t, 1)
  const nats = await connect({ servers: site.servers })
  t.teardown(() => nats.close())
  async function http(method: string, path: string, body?: object): Promise<string> {
    const content = body && { body: JSON.stringify(body), headers: { 'content-type': 'application/json' } }
    const reply = await fetch(`http://127.0.0.1:${site.httpPorts[0]}${path}`, { method, ...content })
    return `${reply.status} ${await reply.text()}`
  }
  async function request(subject: string, body: object, ttl?: number): Promise<string> {
    const given = headers()
    if (ttl !== undefined) given.set('Carillon-TTL', String(ttl))
    const reply = await nats.request(`carillon.${subject}`, JSON.stringify(body), { headers: given, timeout: stepMsMax })
    return reply.headers?.get('Nats-Service-Error') || '200'
  }
  const job = { op: 'write', key: 'k', value: 1, jobs: { remind: { delay: exp } } }
  const batch = { operations: [{ op: 'set', key: 'k', value: 1, ttl: exp }] }
  for (const bucket of ['http-job', 'nats-job'])
    await http('PUT', `/api/v1/buckets/${bucket}`, { type: 'consistent', jobs: 'on' })
  const calls = {
    'http-put': () => http('PUT', `/api/v1/buckets/http-put/keys/k?ttl=${exp}`, {}),
    'http-batch': () => http('POST', '/api/v1/buckets/http-batch/batch', batch),
    'http-job': () => http('POST', '/api/v1/buckets/http-job/jobs', job),
    'http-bucket': () => http('PUT', '/api/v1/buckets/http-bucket', { ttl: exp }),
    'nats-set': () => request('kv.set.nats-set.k', {}, exp),
    'nats-job': () => request('kv.jobs.nats-job', job)
  }
  t.match(await http('PUT', '/api/v1/buckets/sound/keys/k?ttl=3600', {}), /^20/)
  for (const [name, call] of Object.entries(calls)) for (const _ of [1, 2]) t.match(await call(), /^20/, name)
  t.match(await http('PUT', `/api/v1/buckets/sound/keys/k?ttl=${1_000 * exp}`, {}), /^400 .*looks like a Unix time/)
  t.match(await request('kv.set.sound.k', {}, 1_000 * exp), /looks like a Unix time/)

  await site.untilLogged(1, 'bucket nats-job is')
  const logged = [...site.outputOf(1).matchAll(/bucket (\S+) is \d+, which looks like a Unix time/g)].map(found => found[1]!)
  t.strictSame(logged.sort(), Object.keys(calls).sort())
  const isCounted = async () => /^carillon_writes_unix_ttl_total\S* 6$/m.test(await http('GET', '/metrics'))
  await until('six writes are counted', isCounted, stepMsMax)

  await http('PUT', '/api/v1/buckets/hits', { type: 'counter' })
  for (const command of [
    `carillon set k v --ttl ${exp}`,
    `carillon touch k ${exp}`,
    `carillon update k '{"increment":1}' --bucket hits --ttl ${exp}`,
    `carillon bucket set codes ttl=${exp}`,
    `printf '{"key":"%s","value":1,"ttl":${exp}}\\n' a b | carillon import -`
  ]) {
    const lines = (await site.run(command)).split('\n').filter(line => /Unix time/i.test(line))
    fits(t, lines, [/^warning: .* is 1900000000, .* 60 years: give the seconds from now instead$/])
  }
  const refusal = /2147483648.*looks like a Unix time/
  fits(t, await site.endsWith(2, `carillon touch k ${exp}000`), refusal)
  fits(t, await site.endsWith(1, `carillon bucket set codes ttl=${exp}000`), refusal)
})
