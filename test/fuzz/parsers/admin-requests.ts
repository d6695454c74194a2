import { adminAnswer } from '../../../ops/admin-requests.ts'
import { StoreError } from '../../../api/requests/errors.ts'
import { fullAccess } from '../../../model/access/access.ts'
import { noProgress } from '../../../actors/repair/erasure/clear-progress.ts'
import { progressOf } from '../../../ops/buckets/clears.ts'
import { MemoryHosts } from '../../api/memory-hosts.ts'
import { fuzzed, type FuzzedParser } from '../fuzzed-parser.ts'
import { jsonLike } from '../hostile-json.ts'

let store: MemoryHosts | undefined

const cursor = Buffer.from('{"host":"a","partition":1,"after":null}').toString('base64url')
const written = { version: 1, writer: 'a' }
const rights = { ...written, role: 'writer', grants: [{ bucket: 'b', prefix: 'p', readOnly: true }], expiresMs: 1 }
const secret = { ...written, digest: '0'.repeat(64), bcrypt: `$2b$04$${'a'.repeat(53)}` }
/** Requests that the store answers at once, with their members. */
const asked: readonly (readonly [name: string, members: object])[] = [
  ['keys', { bucket: 'users', prefix: 'a', limit: 5, values: true, cursor: '' }],
  ['keys', { bucket: 'users', to: 'b', reverse: true, consistency: 'quorum', records: true }],
  ['keys', { bucket: 'users', prefix_base64: 'YQ==', strict: true }],
  ['replication-keys', { to: 'dc2', cursor, limit: '5' }],
  ['handover', { datacenter: 'dc2', cursor: '7.1.9.3.0' }],
  ['explain', { bucket: 'users', key: 'k' }],
  ['bucket-get', { bucket: 'users' }],
  ['bucket-set', { bucket: 'users', properties: { n: 3, r: 2, ttl_seconds: 60 } }],
  ['backup-users', { after: 'a' }],
  [
    'restore-users',
    { id: 'c1', dry: true, users: { ann: { life: written, rights, secret }, bob: { life: written, isRemoved: true } } }
  ],
  ['backup-groups', { after: 'a' }],
  ['restore-group', { bucket: 'users', prefix: 'a', group: 'g' }],
  ['backup-receipt', { cut: '20260101T000000Z-0000-c1', bucket: 'users' }],
  ['restore-history', { cut: '20260101T000000Z-0000-c1', buckets: ['users'] }],
  ['restore-mirror', { pairs: [], dry: true, forms: ['users plain '], held: [''], ended_ms: 1 }],
  ['backup-piece', { place: ['h1', 1] }],
  ['restore-piece', { piece: 'YQ==' }],
  ['restore-records', { pairs: ['YgBr', { pieces: [['h1', 1]], checksum: 1 }], dry: true }],
  ['buckets', {}],
  ['ring', {}]
]

/** Requests of operators over NATS: the name, a line feed, and the payload. */
export const adminParsers: readonly FuzzedParser[] = [
  fuzzed<string>({
    name: 'cursor of a clear',
    covers: ['ops/buckets/clears.ts'],
    make: draw => jsonLike(draw, ['drop b', { ...noProgress, away: [7], tickets: { 'a.data-0': 5 } }]),
    call: text => progressOf(Buffer.from(text).toString('base64url'), 'drop b'),
    refusals: [StoreError]
  }),
  fuzzed<string>({
    name: 'admin request',
    share: 0.05,
    covers: ['ops/admin-requests.ts', 'ops/cluster/replication.ts', 'model/access/user-backup.ts'],
    make(draw) {
      const [name, members] = draw.pick(asked)
      return `${name}\n${jsonLike(draw, members)}`
    },
    async call(text) {
      store ??= new MemoryHosts()
      const end = text.indexOf('\n')
      const name = text.slice(0, Math.max(0, end))
      if (!asked.some(([known]) => known === name)) return undefined
      try {
        return await adminAnswer(store.admin, name, Buffer.from(text.slice(end + 1)), () => {}, fullAccess)
      } catch (error) {
        if (error instanceof StoreError && error.code !== 'internal') return undefined
        throw error
      }
    },
    async close() {
      await store?.close()
      store = undefined
    }
  })
]
