import type { Test } from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { connect } from '../../../api/client/client.ts'
import { StoreError } from '../../../api/requests/errors.ts'
import { ask } from '../cluster-rig.ts'
import { type RecoverySite, stepMsMax } from './recovery-site.ts'

const types = { orders: 'plain', sessions: 'plain', visits: 'counter', tags: 'set', accounts: 'consistent' } as const
type BucketName = keyof typeof types
const buckets = Object.keys(types) as BucketName[]
type Store = Awaited<ReturnType<typeof connect>>

interface Entry {
  /** The siblings, or the members of a set, sorted. */
  readonly values: readonly unknown[]
  readonly expiresMs?: number
}
export type Contents = Record<BucketName, Record<string, Entry>>

const keysPerRound = 6
/** Expiries are multiples of this, and are rounded to it when read, since a write takes time. */
const expiryStepMs = 20_000
const roundedExpiry = (ms: number): number => Math.round(ms / expiryStepMs) * expiryStepMs

export function noContents(): Contents {
  return { orders: {}, sessions: {}, visits: {}, tags: {}, accounts: {} }
}

/** An application with every kind of data. It keeps a model of what it has written, which never learns from a read. */
export class Shop {
  model = noContents()
  readonly #site: RecoverySite
  #round = 0

  constructor(site: RecoverySite) {
    this.#site = site
  }

  async open(): Promise<void> {
    await withStore(this.#site, async store => {
      for (const name of buckets) await store.bucket(name).configure({ type: types[name] })
    })
    for (const port of this.#site.httpPorts) {
      for (const name of buckets) {
        const isKnown = async () => (await ask<{ type: string }>(port, `/api/v1/buckets/${name}`)).type === types[name]
        await until(`all hosts know the type of ${name}`, isKnown, stepMsMax)
      }
    }
    await this.work()
  }

  /** Adds keys to each bucket, changes its oldest key, and deletes the next one. */
  async work(): Promise<void> {
    const round = ++this.#round
    const workOn = async (store: Store, name: BucketName): Promise<void> => {
      for (let at = 0; at < keysPerRound; at++) await this.#write(store, name, `k${round}-${at}`, `new ${round}-${at}`, at)
      const [oldest, next] = Object.keys(this.model[name])
      await this.#write(store, name, oldest!, `changed ${round}`, round)
      await surely(name, () => store.bucket(name).delete(next!))
      delete this.model[name][next!]
    }
    await withStore(this.#site, store => Promise.all(buckets.map(name => workOn(store, name))))
  }

  async #write(store: Store, name: BucketName, key: string, value: string, variant: number): Promise<void> {
    const [bucket, entries] = [store.bucket<unknown>(name), this.model[name]]
    const before = entries[key]?.values ?? []
    if (name === 'visits') {
      await bucket.apply(key, { increment: variant + 1 })
      entries[key] = { values: [Number(before[0] ?? 0) + variant + 1] }
    } else if (name === 'tags') {
      await bucket.apply(key, { add: [value] })
      entries[key] = { values: [...before, value].sort() }
    } else if (name === 'sessions' || variant % 3 === 2) {
      const expiresMs = roundedExpiry(Date.now() + (variant + 1) * 3_600_000)
      await surely(name, () => bucket.set(key, value, { ttl: Math.round((expiresMs - Date.now()) / 1_000) }))
      entries[key] = { values: [value], expiresMs }
    } else {
      const siblings = name === 'orders' && variant % 3 === 1 ? [`sibling of ${value}`] : []
      await surely(name, () => bucket.set(key, value))
      for (const sibling of siblings) await bucket.put(key, sibling)
      entries[key] = { values: [value, ...siblings] }
    }
  }

  /** @returns what the backup should hold */
  async backUp(): Promise<Contents> {
    await this.#site.run('carillon backup backups/shop')
    return structuredClone(this.model)
  }

  /** Waits until no owner has a tombstone for the keys that were deleted since `earlier`. */
  async untilPurged(earlier: Contents, name: BucketName): Promise<void> {
    for (const key of Object.keys(earlier[name]).filter(each => !(each in this.model[name])))
      await untilOwners(this.#site, name, key, false)
  }

  /** Waits until every owner has a record of each key. Unlike a read, this repairs nothing. */
  async untilReplicated(): Promise<void> {
    for (const name of buckets) for (const key of Object.keys(this.model[name])) await untilOwners(this.#site, name, key, true)
  }

  /** Compares all keys, values, expiries and bucket types with the model. */
  async compare(t: Test, site = this.#site, expected = this.model): Promise<void> {
    await site.allUp()
    const found = noContents()
    await withStore(site, async store => {
      for (const name of buckets) {
        const bucket = store.bucket<unknown>(name)
        for await (const { key, siblings } of bucket.entries()) {
          const values = siblings.flatMap(({ value }) => value).sort()
          const { expiresMs } = siblings[0]!
          found[name][key] = expiresMs === undefined ? { values } : { values, expiresMs: roundedExpiry(expiresMs) }
        }
        if (Object.keys(expected[name]).length > 0) t.equal((await bucket.properties()).type, types[name], `the type of ${name}`)
      }
    })
    t.strictSame(found, expected, 'all data equals the model')
  }
}

/** In a consistent bucket, a write whose key moves to other hosts can have an unknown outcome. It is then repeated once. */
async function surely(name: BucketName, write: () => Promise<unknown>): Promise<void> {
  try {
    await write()
  } catch (error) {
    const isUnknown = error instanceof StoreError && error.code === 'unavailable' && error.fault.outcome === 'indeterminate'
    if (types[name] !== 'consistent' || !isUnknown) throw error
    await write()
  }
}

function untilOwners(site: RecoverySite, bucket: string, key: string, haveRecord: boolean): Promise<unknown> {
  const holds = async (): Promise<boolean> => {
    const path = `/api/v1/explain/${bucket}/${key}`
    const reply = await ask<{ agree?: boolean; preference: { found: boolean }[] }>(site.httpPorts[0]!, path).catch(
      () => undefined
    )
    return reply?.agree === true && reply.preference.every(({ found }) => found === haveRecord)
  }
  return until(`the owners of ${bucket}/${key} have ${haveRecord ? 'the same' : 'no'} record`, holds, stepMsMax)
}

async function withStore(site: RecoverySite, use: (store: Store) => Promise<unknown>): Promise<void> {
  const store = await connect({ servers: site.servers, timeoutMs: 30_000, connectTimeoutMs: 30_000 })
  try {
    await use(store)
  } finally {
    await store.close()
  }
}
