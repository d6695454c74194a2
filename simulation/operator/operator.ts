import { entryOf } from '../../actors/ring/bucket-table.ts'
import { bucketDefaults, type PropertyChanges } from '../../model/bucket-properties.ts'
import { bucketOf, type Key, keyOfText, keyText } from '../../model/key.ts'
import type { Sibling } from '../../model/versions/siblings.ts'
import type { BackupDirectory } from '../../ops/backup/backup-directory.ts'
import type { Manifest } from '../../ops/backup/manifest.ts'
import { answered } from '../../ops/host-questions.ts'
import type { Random } from '../../runtime/random.ts'
import type { ReadCheck } from '../checks/read-check.ts'
import type { MachineSnapshot, SimulatedCluster } from '../cluster/simulated-cluster.ts'
import { pick, shuffled } from './act.ts'
import { Expected, type Properties, union } from './expected.ts'
import { Site } from './site.ts'
import { insist, WayBack } from './way-back.ts'

/** What the operator needs of the run. */
export interface OperatorPorts {
  readonly check: ReadCheck
  /** Adds a line to the history. */
  readonly say: (text: string) => void
  /** An empty cluster, whose hosts are not started yet. The run continues there. */
  readonly newCluster: (hosts: number) => SimulatedCluster
  /** Lets clients of the run's workloads work on new keys for a while. @returns the check of their writes */
  readonly startLoad: (hosts: readonly string[]) => () => void
}

export interface Backup {
  readonly cut: Manifest
  readonly expected: Expected
}

export interface Snapshots {
  readonly machines: ReadonlyMap<string, MachineSnapshot>
  readonly expected: Expected
}

/** The buckets that the operator's own client writes, with their first properties. */
export const ownBuckets: Readonly<Record<string, Properties>> = Object.freeze({
  orders: {},
  sessions: { ttl: 864_000 },
  prices: { resolver: 'last-write-wins' },
  tags: { type: 'set' },
  accounts: { type: 'consistent' }
})

const checkedProperties = ['type', 'resolver', 'ttl', 'n', 'r'] as const
const spreadMsMax = 10_000
const keysPerBucket = 4
const workloadKeysMax = 60
const valueCharactersMax = 40
/** Values that expire sooner may do so during the run. */
const lastingMs = 86_400_000
/** A restore that writes a value again rounds its time to live. */
export const expiryErrorMsMax = 5_000
/** Ends the name of a key's twin, which gets the same writes, but is read only by the checks. */
export const twin = '-unread'
const strict = Object.freeze({ sloppy: false })

/** The state of a simulated operator, and the steps that its acts share. Each step changes the cluster and the model alike. */
export class Operator {
  readonly ports: OperatorPorts
  readonly directory: BackupDirectory
  readonly backups: Backup[] = []
  site: Site
  dice: Random
  expected = new Expected()
  snapshots: Snapshots | undefined
  /** Whether disks of this cluster were put back or lost. Only then may a restore be unable to tell what was deleted. */
  hasForgotten = false
  /** All keys that are checked, also those that the present cluster should not have. */
  readonly keys = new Set<Key>()
  /** The expiry of each value when it was first read, by key and value. */
  readonly #expiries = new Map<string, number>()
  readonly #browsed = new Set<Key>()
  #events = 0

  constructor(cluster: SimulatedCluster, directory: BackupDirectory, ports: OperatorPorts) {
    this.site = new Site(cluster)
    this.dice = cluster.random.fork('operator')
    this.directory = directory
    this.ports = ports
  }

  get buckets(): string[] {
    return union([...this.keys].map(bucketOf), Object.keys(ownBuckets))
  }

  chance(share: number): boolean {
    return this.dice.next() < share
  }

  anyHost(): string {
    return pick(this.site.running, this.dice)
  }

  /** A name that no other value or delete has. */
  event(): string {
    return `o${++this.#events}`
  }

  awaitService(): Promise<void> {
    return new WayBack(this.site, this.ports.say).awaitService()
  }

  /** Takes some of the keys that the workloads have left into the model, and creates the operator's buckets. */
  async adopt(keys: readonly Key[]): Promise<void> {
    const { table } = await this.site.describe(this.anyHost())
    for (const [key, versions] of await this.#readAll(shuffled(keys, this.dice).slice(0, workloadKeysMax))) {
      if (versions.some(({ expiresMs }) => expiresMs !== 0 && expiresMs < this.site.clock.wallMs() + lastingMs)) continue
      this.keys.add(key)
      this.expected.set(key, versions.flatMap(valuesOf))
      const entry = entryOf(table, bucketOf(key))
      if (entry !== undefined) this.expected.buckets.set(bucketOf(key), [entry.properties])
    }
    for (const [bucket, properties] of Object.entries(ownBuckets)) await this.configure(bucket, properties)
    await this.write(Object.keys(ownBuckets), 1)
  }

  /** Sets properties, and repeats that until it succeeds. */
  async configure(bucket: string, properties: PropertyChanges): Promise<void> {
    if (Object.keys(properties).length > 0)
      await insist(this.site, 'bucket set', () => this.configureAt(this.anyHost(), bucket, properties))
  }

  /** @throws {StoreError} */
  async configureAt(host: string, bucket: string, properties: PropertyChanges, ignoresRoom = false): Promise<void> {
    this.ports.say(`at ${host}: carillon bucket ${bucket} ${JSON.stringify(properties)}`)
    await this.site.admin(host, 'bucket-set', { bucket, properties, ...(ignoresRoom && { ignore_room: true }) })
    const all = Object.entries({ ...this.expected.properties(bucket), ...properties })
    this.expected.buckets.set(bucket, [Object.fromEntries(all.filter(([, value]) => value !== null))])
  }

  /** @param prefix undefined drops the bucket @throws {StoreError} */
  async clearAt(host: string, bucket: string, prefix: string | undefined): Promise<void> {
    this.ports.say(`at ${host}: ${prefix === undefined ? `drop ${bucket}` : `clear ${bucket}/${prefix}*`}`)
    if (prefix === undefined) {
      await this.site.admin(host, 'bucket-drop', { bucket })
      if (this.expected.buckets.has(bucket)) this.expected.buckets.set(bucket, [{}])
    } else await this.site.admin(host, 'clear', { bucket, prefix })
    for (const key of this.keys) if (key.startsWith(keyOfText(bucket, prefix ?? ''))) this.expected.set(key, [], this.event())
  }

  /** Overwrites, extends or deletes a share of the operator's keys, and their twins. */
  async write(buckets = Object.keys(ownBuckets), share = 0.4): Promise<void> {
    for (const bucket of buckets)
      for (let index = 0; index < keysPerBucket; index++) {
        if (!this.chance(share)) continue
        const hasValue = this.expected.entry(keyOfText(bucket, `k${index}`)).must.length > 0
        const values = hasValue && this.chance(0.4) ? [] : [this.event(), this.event()]
        for (const name of [`k${index}`, `k${index}${twin}`]) await this.writeKey(bucket, name, values)
      }
  }

  /**
   * @param values a set gains all of them, another key takes the first; none: the key is deleted
   * @param host for a single value: the host that coordinates the write
   */
  async writeKey(bucket: string, name: string, values: readonly string[], host?: string): Promise<void> {
    const { site, expected } = this
    const key = keyOfText(bucket, name)
    const keys = site.store.bucket(bucket)
    const isSet = expected.properties(bucket).type === 'set'
    const send = (): Promise<unknown> => {
      if (values.length === 0) return keys.delete(name, strict)
      if (host !== undefined) return site.writeAt(host, key, values[0]!, isSet)
      return isSet ? keys.apply(name, { add: values }, strict) : keys.set(name, values[0], strict)
    }
    await insist(site, `a write of ${keyText(key)}`, () => site.describe(this.anyHost()).then(() => site.during(send())))
    this.keys.add(key)
    if (values.length === 0) expected.set(key, [], this.event())
    else expected.set(key, isSet ? union(expected.entry(key).must, values) : values.slice(0, 1))
  }

  /** Clears a bucket that no backup or snapshot has, and stops checking its keys. */
  async discard(bucket: string): Promise<void> {
    await insist(this.site, 'the clear', () => this.clearAt(this.anyHost(), bucket, ''))
    await this.verifyKeys('a clear')
    for (const key of this.keys) {
      if (bucketOf(key) !== bucket) continue
      this.keys.delete(key)
      this.expected.keys.delete(key)
    }
  }

  /** Reads keys at one host, but not their twins. The results may be stale or fail; only their effects are checked. */
  async browse(host: string, buckets = this.buckets): Promise<void> {
    const keys = [...this.keys].filter(key => !key.endsWith(twin) && buckets.includes(bucketOf(key)))
    for (const key of keys) this.#browsed.add(key)
    await Promise.all(keys.map(key => answered(this.site.read(host, key, { level: pick(['one', 'quorum', 'all'], this.dice) }))))
  }

  /** Waits for service, and compares all keys and properties with the model. */
  async verify(after: string): Promise<void> {
    await this.awaitService()
    this.verifyProperties(after)
    await this.verifyKeys(after)
  }

  async verifyKeys(after: string, keys: readonly Key[] = [...this.keys]): Promise<void> {
    const wrong = new Map<Key, string>()
    for (const [key, versions] of await this.#readAll(keys)) {
      const values = versions.flatMap(valuesOf)
      const text = this.expected.mismatch(key, values) ?? this.#changedExpiry(key, versions)
      if (text !== undefined) wrong.set(key, text)
      this.expected.set(key, values)
    }
    for (const [key, text] of wrong) {
      const unread = `${key}${twin}` as Key
      const isByRead = this.#browsed.has(key) && this.keys.has(unread) && !wrong.has(unread)
      const unlike = isByRead ? ', unlike its twin that was not read' : ''
      this.ports.check.report(isByRead ? 'I37' : 'I36', key, `after ${after}, ${keyText(key)} ${text}${unlike}`)
    }
    this.#browsed.clear()
  }

  #changedExpiry(key: Key, versions: readonly Sibling[]): string | undefined {
    // Each addition renews a whole set.
    if (this.expected.properties(bucketOf(key)).type === 'set') return undefined
    for (const version of versions) {
      const name = `${key} ${valuesOf(version).join()}`
      const firstMs = this.#expiries.get(name) ?? version.expiresMs
      this.#expiries.set(name, firstMs)
      if (Math.abs(firstMs - version.expiresMs) > expiryErrorMsMax)
        return `has the expiry ${version.expiresMs} instead of ${firstMs}`
    }
    return undefined
  }

  verifyProperties(after: string): void {
    const { cluster, hosts } = this.site
    const at = (host: string, bucket: string): Properties | undefined =>
      entryOf(cluster.machine(host).saved!.table, bucket)?.properties
    const valueOf = (properties: Properties | undefined, name: keyof Properties): unknown =>
      ({ type: 'plain', ...bucketDefaults, ...properties })[name]
    for (const bucket of this.buckets) {
      for (const name of checkedProperties) {
        const found = (): unknown[] => [...new Set(hosts.map(host => valueOf(at(host, bucket), name)))]
        const isAgreed = cluster.simulation.runUntil(() => found().length === 1, spreadMsMax, 100)
        const allowed = (this.expected.buckets.get(bucket) ?? [{}]).map(properties => valueOf(properties, name))
        if (isAgreed && allowed.includes(found()[0])) continue
        const text = `after ${after}, the ${name} of bucket ${bucket} is ${found().join(' and ')} instead of ${allowed.join(' or ')}`
        this.ports.check.report('I36', undefined, text)
      }
      const properties = at(hosts[0]!, bucket)
      if (properties === undefined) this.expected.buckets.delete(bucket)
      else this.expected.buckets.set(bucket, [properties])
    }
  }

  async #readAll(keys: readonly Key[]): Promise<Map<Key, readonly Sibling[]>> {
    const read = (key: Key) => this.site.read(this.anyHost(), key, { level: 'quorum', ...strict })
    const firsts = await Promise.all(keys.map(key => answered(read(key))))
    const all = new Map<Key, readonly Sibling[]>()
    for (const [at, key] of keys.entries())
      all.set(key, firsts[at] ?? (await insist(this.site, `a read of ${keyText(key)}`, () => read(key))))
    return all
  }
}

/** The elements of a set, or else the beginning of the value. */
function valuesOf({ value }: Sibling): string[] {
  const text = Buffer.from(value).toString()
  return /^["[]/.test(text) ? [JSON.parse(text) as unknown].flat().map(String) : [text.slice(0, valueCharactersMax)]
}
