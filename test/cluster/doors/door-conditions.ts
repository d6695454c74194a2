import type { Test } from 'tap'
import { StoreError } from '../../../api/requests/errors.ts'
import { faultStatus } from '../../../model/fault.ts'
import { header } from '../../api/nats/raw-nats-client.ts'
import { fits } from '../../patterns.ts'
import type { DoorRig } from './door-rig.ts'

/** Result of one of several writes: its status, and the ETag that a refusal names. */
interface Outcome {
  readonly status: number
  readonly etag: string | undefined
}

type Write = (host: number, key: string, etag: string) => Promise<Outcome>

const rounds = 6
const bucket = 'conditions'

/** Several writes with the same condition are sent at once through all hosts. One is accepted. */
export async function conditions(t: Test, rig: DoorRig): Promise<void> {
  const { http, kv, stores } = rig
  const path = (key: string): string => `/api/v1/buckets/${bucket}/keys/${key}`

  const overHttp = async (host: number, method: string, key: string, headers: Record<string, string>): Promise<Outcome> => {
    const reply = await http(host, method, path(key), method === 'PUT' ? String(host) : undefined, headers)
    return { status: reply.status, etag: reply.headers.get('etag') ?? undefined }
  }
  const overNats = async (host: number, operation: string, key: string, headers: Record<string, string>): Promise<Outcome> => {
    const reply = await kv(host, `${operation}.${bucket}.${key}`, {
      headers,
      payload: operation === 'delete' ? '' : String(host)
    })
    return { status: Number(header(reply, 'Nats-Service-Error-Code') || 200), etag: header(reply, 'Carillon-ETag') || undefined }
  }
  const byClient = async (write: () => Promise<unknown>): Promise<Outcome> => {
    try {
      await write()
      return { status: 200, etag: undefined }
    } catch (error) {
      if (!(error instanceof StoreError)) throw error
      return { status: faultStatus[error.code], etag: error.etag }
    }
  }

  const replacing: Readonly<Record<string, Write>> = {
    'PUT with If-Match': (host, key, etag) => overHttp(host, 'PUT', key, { 'if-match': etag }),
    'DELETE with If-Match': (host, key, etag) => overHttp(host, 'DELETE', key, { 'if-match': etag }),
    'NATS put': (host, key, etag) => overNats(host, 'put', key, { 'Carillon-If-Match': etag }),
    'NATS delete': (host, key, etag) => overNats(host, 'delete', key, { 'Carillon-If-Match': etag }),
    'client put': (host, key, ifMatch) => byClient(() => stores[host]!.bucket(bucket).put(key, host, { ifMatch })),
    'client delete': (host, key, ifMatch) => byClient(() => stores[host]!.bucket(bucket).delete(key, { ifMatch }))
  }
  const creating: Readonly<Record<string, Write>> = {
    'PUT with If-None-Match': (host, key) => overHttp(host, 'PUT', key, { 'if-none-match': '*' }),
    'NATS create': (host, key) => overNats(host, 'create', key, {}),
    'client create': (host, key) => byClient(() => stores[host]!.bucket(bucket).create(key, host))
  }

  await writtenEtags(t, rig)

  const hosts = [0, 1, 2, 0, 1, 2]
  const race = async (t: Test, key: string, etag: string, writes: readonly Write[]): Promise<void> => {
    const outcomes = await Promise.all(hosts.map((host, index) => writes[index % writes.length]!(host, key, etag)))
    const refused = outcomes.filter(({ status }) => status === 412 || status === 409)
    t.equal(refused.length, hosts.length - 1, JSON.stringify(outcomes))
    const now = (await http(1, 'GET', path(key))).headers.get('etag') ?? undefined
    t.ok(
      refused.every(outcome => outcome.etag === now),
      `each refusal names the current ETag, ${now}`
    )
  }

  for (const [name, write] of [...Object.entries(replacing), ['all of them', undefined] as const]) {
    await t.test(`conditions: ${name}, six writes at once to one version → one is accepted, the others get 412`, async t => {
      for (let round = 0; round < rounds; round++) {
        const key = `${name.replaceAll(' ', '-')}-${round}`
        await http(round % 3, 'PUT', path(key), '"first"')
        const etag = (await http(0, 'GET', path(key))).headers.get('etag')!
        await race(t, key, etag, write === undefined ? Object.values(replacing) : [write])
      }
    })
  }
  for (const [name, write] of Object.entries(creating)) {
    await t.test(
      `conditions: ${name}, six at once for an absent key, then for a deleted one → one is accepted each time`,
      async t => {
        for (let round = 0; round < rounds; round++) {
          const key = `${name.replaceAll(' ', '-')}-${round}`
          await race(t, key, '', [write])
          t.equal((await http(0, 'DELETE', path(key))).status, 204)
          await race(t, key, '', [write])
        }
      }
    )
  }
}

async function writtenEtags(t: Test, { http, kv, stores }: DoorRig): Promise<void> {
  const kinds = {
    plain: {},
    newest: { resolver: 'last-write-wins' },
    packed: { compression: 'deflate' },
    voted: { type: 'consistent' },
    counted: { type: 'counter' }
  }
  for (const [kind, properties] of Object.entries(kinds)) {
    const name = `etags-${kind}`
    const keys = `/api/v1/buckets/${name}/keys`
    await t.test(`ETag of a write: a ${kind} bucket, every door → that of the next read, and If-Match takes it`, async t => {
      fits(t, await http(0, 'PUT', `/api/v1/buckets/${name}`, properties), { status: 200 })
      const value = kind === 'counted' ? 7 : 'long '.repeat(200)
      const payload = JSON.stringify(value)
      const batch = async (operation: object) =>
        (await http(2, 'POST', `/api/v1/buckets/${name}/batch?w=3`, { operations: [{ key: 'k', ...operation }] })).json.results[0]
      const headers = { 'Carillon-W': '3' }
      const writes: Record<string, () => Promise<string | null>> = {
        raw: async () => (await http(0, 'PUT', `${keys}/k?w=3`, payload)).headers.get('etag'),
        JSON: async () => (await http(1, 'PUT', `/api/v1/store/k?bucket=${name}&w=3`, { value })).json.etag,
        batch: async () => (await batch({ op: 'put', value })).etag,
        NATS: async () => header(await kv(1, `put.${name}.k`, { payload, headers }), 'Carillon-ETag'),
        client: async () => `"${(await stores[2]!.bucket(name).put('k', value, { w: 3 })).etag}"`
      }
      if (kind === 'counted')
        writes['operation'] = async () => (await http(0, 'POST', `${keys}/k?w=3`, { increment: 1 })).headers.get('etag')
      let etag: string | null = null
      for (const [door, write] of Object.entries(writes)) {
        etag = await write()
        t.equal(etag, (await batch({ op: 'get' })).etag ?? 'none', door)
      }
      const condition = kind === 'counted' ? {} : { 'if-match': etag! }
      const deleted = await http(1, 'DELETE', `${keys}/k`, undefined, condition)
      t.same([deleted.status, deleted.headers.get('etag')], [204, null], 'a key without a value has none')
    })
  }

  await t.test('ETag of a write: a delete that leaves a concurrent value → that of the next read', async t => {
    const values = stores[0]!.bucket(bucket)
    const { context } = await values.put('left', 'seen', { w: 3 })
    await values.put('left', 'unseen', { w: 3 })
    const { etag } = await values.delete('left', { context, w: 3 })
    fits(t, await values.get('left'), { value: 'unseen', etag: etag ?? 'none' })
  })
}
