import { randomUUID } from 'node:crypto'
import { createRequire, isBuiltin } from 'node:module'
import { type AtEnd, peerClient, serveEtcd, serveNatsKv, serveRedis } from '../peer-clients.ts'
import { kvBucket } from '../peers/nats-kv-target.ts'
import type { NatsKvName } from '../peers/peer-names.ts'
import { PeerMissing } from '../peers/target.ts'
import { checkResult, lockSeconds, type Order, orderOf, revised, type System } from './calls.ts'

/* The interfaces in this file declare what is used of each client. */

const parsed = (text: string): Order => JSON.parse(text) as Order
const revisedText = (text: string): string => JSON.stringify(revised(parsed(text)))

interface Sqlite {
  exec(sql: string): void
  prepare<Value = string>(
    sql: string
  ): {
    get(...values: string[]): { value: Value }
    all(...values: string[]): { value: Value }[]
    run(...values: string[]): { changes: number }
  }
  close(): void
}

export async function sqliteCalls(file: string, atEnd: AtEnd): Promise<System> {
  if (!isBuiltin('node:sqlite')) throw new PeerMissing(`Node ${process.version} has no node:sqlite: install Node 24`)
  const { DatabaseSync } = createRequire(import.meta.url)('node:sqlite') as { DatabaseSync: new (file: string) => Sqlite }
  const database = new DatabaseSync(file)
  atEnd(async () => database.close())
  database.exec(`
    PRAGMA journal_mode = WAL;
    PRAGMA synchronous = FULL;
    PRAGMA cache_size = -32768; -- in KiB, as large as the read cache of openStore
    CREATE TABLE orders (key TEXT PRIMARY KEY, value TEXT) WITHOUT ROWID;
    CREATE TABLE counts (key TEXT PRIMARY KEY, value INTEGER) WITHOUT ROWID`)
  const select = database.prepare('SELECT value FROM orders WHERE key = ?')
  const range = database.prepare('SELECT key, value FROM orders WHERE key >= ? AND key < ?')
  const replace = database.prepare('REPLACE INTO orders VALUES (?, ?)')
  const swap = database.prepare('UPDATE orders SET value = ? WHERE key = ? AND value = ?')
  const add = database.prepare<number>(
    'INSERT INTO counts VALUES (?, 1) ON CONFLICT DO UPDATE SET value = value + 1 RETURNING value'
  )
  return {
    version: database.prepare('SELECT sqlite_version() AS value').get().value,
    async fill(keys) {
      database.exec('BEGIN')
      for (const key of keys) replace.run(key, JSON.stringify(orderOf(key)))
      database.exec('COMMIT')
    },
    get: async key => parsed(select.get(key).value),
    set: async (key, order) => replace.run(key, JSON.stringify(order)),
    async update(key) {
      const { value } = select.get(key)
      checkResult(swap.run(revisedText(value), key, value).changes === 1)
    },
    increment: async key => add.all(key)[0]!.value,
    list: async prefix => range.all(prefix, `${prefix}\x7f`).map(({ value }) => parsed(value))
  }
}

interface Ioredis {
  get(key: string): Promise<string>
  set(key: string, value: string, ...options: (string | number)[]): Promise<'OK' | null>
  incr(key: string): Promise<number>
  setIf(key: string, expected: string, value: string): Promise<'OK' | null>
  deleteIf(key: string, expected: string): Promise<1 | null>
  disconnect(): void
}

export async function redisCalls(atEnd: AtEnd): Promise<System> {
  const client = peerClient('ioredis')
  const { Redis } = client.library as { Redis: new (options: object) => Ioredis }
  const { port, version } = await serveRedis(atEnd)
  const ifUnchanged = (command: string) => ({
    numberOfKeys: 1,
    lua: `if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call(${command}) end`
  })
  const scripts = { setIf: ifUnchanged("'SET', KEYS[1], ARGV[2]"), deleteIf: ifUnchanged("'DEL', KEYS[1]") }
  const redis = new Redis({ host: '127.0.0.1', port, enableAutoPipelining: true, scripts })
  atEnd(async () => redis.disconnect())
  return {
    version: `${version}, ${client.version}`,
    get: async key => parsed(await redis.get(key)),
    set: (key, order) => redis.set(key, JSON.stringify(order)),
    async update(key) {
      const text = await redis.get(key)
      checkResult((await redis.setIf(key, text, revisedText(text))) === 'OK')
    },
    increment: key => redis.incr(key),
    async lock(name) {
      const holder = randomUUID()
      checkResult((await redis.set(name, holder, 'EX', lockSeconds, 'NX')) === 'OK')
      checkResult((await redis.deleteIf(name, holder)) === 1)
    }
  }
}

interface NatsKv {
  get(key: string): Promise<{ revision: number; string(): string }>
  put(key: string, value: string): Promise<number>
  update(key: string, value: string, revision: number): Promise<number>
}

export async function natsKvCalls(name: NatsKvName, atEnd: AtEnd): Promise<System> {
  const client = peerClient('@nats-io/kv')
  const { Kvm } = client.library as { Kvm: new (connection: object) => { create(name: string): Promise<NatsKv> } }
  const { connect } = peerClient('@nats-io/transport-node').library as {
    connect(options: object): Promise<{ close(): Promise<void> }>
  }
  const { port, version } = await serveNatsKv(name, atEnd)
  const connection = await connect({ servers: `127.0.0.1:${port}` })
  atEnd(() => connection.close())
  // The bucket exists. `create` opens it, and finds out that it allows direct gets.
  const bucket = await new Kvm(connection).create(kvBucket)
  return {
    version: `${version}, ${client.version}`,
    get: async key => parsed((await bucket.get(key)).string()),
    set: (key, order) => bucket.put(key, JSON.stringify(order)),
    async update(key) {
      const entry = await bucket.get(key)
      await bucket.update(key, revisedText(entry.string()), entry.revision)
    }
  }
}

interface Etcd {
  get(key: string): { exec(): Promise<{ kvs: [{ value: Buffer; mod_revision: string }] }>; json(): Promise<Order> }
  getAll(): { prefix(prefix: string): { json(): Promise<Record<string, Order>> } }
  put(key: string): { value(text: string): { exec(): Promise<unknown> } }
  if(key: string, column: 'Mod', is: '==', revision: string): { then(put: object): { commit(): Promise<{ succeeded: boolean }> } }
  lock(name: string): { ttl(seconds: number): { acquire(): Promise<{ release(): Promise<void> }> } }
  kv: { txn(request: object): Promise<unknown> }
  close(): void
}

const etcdPutsPerTransactionMax = 128

export async function etcdCalls(atEnd: AtEnd): Promise<System> {
  const client = peerClient('etcd3')
  const { Etcd3 } = client.library as { Etcd3: new (options: object) => Etcd }
  const { port, version } = await serveEtcd(atEnd)
  const etcd = new Etcd3({ hosts: `http://127.0.0.1:${port}` })
  atEnd(async () => etcd.close())
  return {
    version: `${version}, ${client.version}`,
    // Its client has all of gRPC to compile.
    warmUpSeconds: 3,
    async fill(keys) {
      const puts = keys.map(key => ({ request_put: { key: Buffer.from(key), value: Buffer.from(JSON.stringify(orderOf(key))) } }))
      while (puts.length > 0) await etcd.kv.txn({ success: puts.splice(0, etcdPutsPerTransactionMax) })
    },
    get: key => etcd.get(key).json(),
    set: (key, order) => etcd.put(key).value(JSON.stringify(order)).exec(),
    async update(key) {
      const [{ value, mod_revision: revision }] = (await etcd.get(key).exec()).kvs
      const put = etcd.put(key).value(revisedText(value.toString()))
      checkResult((await etcd.if(key, 'Mod', '==', revision).then(put).commit()).succeeded)
    },
    lock: async name => (await etcd.lock(name).ttl(lockSeconds).acquire()).release(),
    list: async prefix => Object.values(await etcd.getAll().prefix(prefix).json())
  }
}
