// test: seconds 120
import type { Test } from 'tap'
import t from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { limits } from '../../../model/limits.ts'
import { header } from '../../api/nats/raw-nats-client.ts'
import { fits } from '../../patterns.ts'
import { type DoorRig, doorRig } from './door-rig.ts'

const others = 30
const hosts = [0, 1, 2]

/** Blind puts to one key through all hosts at once, and gets of other keys meanwhile. @returns how many puts were accepted */
async function burst(t: Test, { http }: DoorRig, key: string, count: number, valueBytes: number): Promise<number> {
  const path = (name: string): string => `/api/v1/buckets/largest/keys/${name}`
  const text = { 'content-type': 'text/plain' }
  for (let n = 0; n < others; n++) await http(n % 3, 'PUT', path(`other-${n}`), `${n}`, { ...text, 'if-none-match': '*' })
  const [puts, gets] = await Promise.all([
    Promise.all(
      Array.from({ length: count }, (_, n) =>
        http(n % 3, 'PUT', `${path(key)}?timeout=9000`, `${n} `.padEnd(valueBytes, 'v'), text)
      )
    ),
    Promise.all(Array.from({ length: others }, (_, n) => http(n % 3, 'GET', `${path(`other-${n}`)}?timeout=9000`)))
  ])
  t.ok(
    gets.every(({ status }) => status === 200),
    `gets of other keys: ${gets.map(({ status }) => status).join(' ')}`
  )
  const refused = puts.filter(({ status }) => status !== 201)
  t.ok(
    refused.every(({ json }) => json.outcome === 'refused'),
    refused.find(({ json }) => json.outcome !== 'refused')?.text ?? 'each refusal says that nothing was stored'
  )
  fits(t, refused.find(({ status }) => status === 409)?.json, { code: 'too_many_siblings', detail: /read it and write/ })
  return count - refused.length
}

/** Every door returns all siblings of a key, at every host. */
async function readEverywhere(t: Test, { http, kv, stores }: DoorRig, key: string, count: number): Promise<void> {
  await until(`all replicas of ${key} are equal`, async () => (await http(0, 'GET', `/api/v1/explain/largest/${key}`)).json.agree)
  for (const host of hosts) {
    const json = (await http(host, 'GET', `/api/v1/store/${key}?bucket=largest`)).json
    t.equal(json.siblings?.length ?? 1, count, `HTTP, host ${host}`)
    const found = await stores[host]!.bucket('largest').getBytes(key)
    t.equal(found?.siblings.length, count, `TypeScript, host ${host}`)
    const newest = await kv(host, `get.largest.${key}`)
    t.equal(Number(header(newest, 'Carillon-Siblings')), count, `NATS, host ${host}`)
    const seen = new Set<string>()
    for (let n = 0; n < count; n++) {
      const one = await kv(host, `get.largest.${key}`, { headers: { 'Carillon-Accept': `sibling=${n}` } })
      seen.add(one.payload.toString())
    }
    t.equal(seen.size, count, `NATS, one by one, host ${host}`)
    const past = await kv(host, `get.largest.${key}`, { headers: { 'Carillon-Accept': `sibling=${count}` } })
    t.equal(header(past, 'Nats-Service-Error-Code'), '400')
  }
}

t.test(
  'largest keys: bursts of blind puts through all hosts → bounded, readable through each door, and can be merged and deleted',
  async t => {
    process.env['CARILLON_PAIR_BYTES_MAX'] = String(limits.pairBytesCeiling)
    t.teardown(() => delete process.env['CARILLON_PAIR_BYTES_MAX'])
    const rig = await doorRig(t)
    const { http, kv, stores } = rig

    const small = await burst(t, rig, 'small', 100, 10_000)
    // Each other owner adds up to an eighth by itself, which the first owner may hear of late.
    const most = limits.siblingsMax + ((hosts.length - 1) * limits.siblingsMax) / 8
    t.ok(small >= 50 && small <= most, `${small} of 100 puts were accepted, the limit is ${most}`)
    await readEverywhere(t, rig, 'small', small)
    const all = await kv(1, 'get.largest.small', { headers: { 'Carillon-Accept': 'siblings' } })
    const reply = JSON.parse(all.payload.toString())
    if (small <= limits.siblingsMax || Array.isArray(reply)) t.equal(reply.length, small, 'all siblings fit in one message')
    else fits(t, reply, { code: 'too_large' })

    const large = await burst(t, rig, 'large', 9, 500_000)
    t.ok(large >= 1 && large <= hosts.length, `${large} of 9 puts were accepted: at most one for each owner`)
    await readEverywhere(t, rig, 'large', large)
    const refusal = await kv(1, 'get.largest.large', { headers: { 'Carillon-Accept': 'siblings' } })
    if (large > 1) fits(t, JSON.parse(refusal.payload.toString()), { code: 'too_large', detail: /sibling=0/ })

    const found = await stores[2]!.bucket<string>('largest').getBytes('small')
    await stores[2]!.bucket('largest').put('small', 'settled', { context: found!.context })
    t.equal((await http(0, 'GET', '/api/v1/store/small?bucket=largest')).json.value, 'settled')
    t.equal((await http(1, 'DELETE', '/api/v1/store/large?bucket=largest')).status, 204)
    for (const host of hosts) t.equal((await http(host, 'GET', '/api/v1/store/large?bucket=largest')).status, 404)
  }
)
