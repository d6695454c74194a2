// test: slow, seconds 300
import t from 'tap'
import { noticedMs, SmallDisks, value } from './small-disks-rig.ts'

const firstSeed = Number(process.env['CARILLON_SIMULATION_FIRST_SEED'] ?? 1)
const seeds = Number(process.env['CARILLON_SIMULATION_SEEDS'] ?? 3)
/** Keys that never expire. Each round deletes one, until half are left. */
const orders = 80
const outageRounds = 24
const recoveryRoundsMax = 120
const roundMs = 5_000

/** Disks are unequal, one host is down until they are full, and expiring values keep coming. */
class Outage {
  readonly rig: SmallDisks
  readonly #absent: string
  readonly #ttl: number
  readonly #remedy: 'start' | 'replace'
  #rounds = 0
  refusals = 0

  constructor(seed: number) {
    this.rig = new SmallDisks(Array(3 + (seed % 3)).fill(1_000), { seed, threads: 1 + (seed % 2) })
    const { cluster, site } = this.rig
    const dice = cluster.random.fork('outage')
    const below = (count: number): number => Math.floor(count * dice.next())
    for (const host of site.hosts) cluster.resize(host, 600_000 + below(900_000))
    this.#absent = site.hosts[below(site.hosts.length)]!
    this.#ttl = 1 + below(30)
    this.#remedy = below(3) === 0 ? 'replace' : 'start'
  }

  async begin(): Promise<void> {
    await this.rig.fill('orders', orders)
    this.rig.kill(this.#absent)
    for (let round = 0; round < outageRounds; round++) await this.#round(36)
  }

  /** Does only what health says about the host that is away. @returns whether the cluster is healthy, and takes all values */
  async recover(): Promise<boolean> {
    const { rig } = this
    const away = (await rig.reasons()).find(({ code }) => code === 'host_away')!.host!
    if (this.#remedy === 'start') rig.start(away)
    else await this.#replace(away)
    for (let round = 0; round < recoveryRoundsMax; round++)
      if ((await this.#round(6)) === 0 && (await rig.reasons()).length === 0) return true
    return false
  }

  /** The orders that are missing, or are back after their delete. */
  async wrongOrders(): Promise<number[]> {
    const { site } = this.rig
    const keys = Array.from({ length: orders }, (_, key) => key)
    const found = await site.during(Promise.all(keys.map(key => site.store.bucket('orders').get(`k${key}`))))
    return keys.filter(key => found[key]?.value !== (key < Math.min(this.#rounds, orders / 2) ? undefined : value))
  }

  async #replace(away: string): Promise<void> {
    const { cluster, site } = this.rig
    const { name } = cluster.add({ asksFirst: true })
    cluster.resize(name, 3_000_000)
    this.rig.start(name)
    await site.admin(site.running[0]!, 'plan.stage', { change: 'replace', host: name, replaces: away })
    await site.admin(site.running[0]!, 'plan.commit', {})
    site.wait(noticedMs)
  }

  /** @returns the number of sets that were refused for room @throws {StoreError} the delete failed, or a set for another reason */
  async #round(sets: number): Promise<number> {
    const errors = await this.rig.fill('sessions', sets, { ttl: this.#ttl })
    const other = errors.find(({ code }) => code !== 'storage_full')
    if (other !== undefined) throw other
    await this.rig.delete('orders', this.#rounds++ % (orders / 2))
    this.rig.site.wait(roundMs)
    this.refusals += errors.length
    return errors.length
  }
}

for (let seed = firstSeed; seed < firstSeed + seeds; seed++)
  t.test(`I57: unequal disks, a long outage and expiring values, seed ${seed} → deletes work, and it recovers`, async t => {
    const outage = new Outage(seed)
    const { rig } = outage
    await outage.begin()
    t.ok(outage.refusals > 0, 'the disks have filled')
    t.ok(await outage.recover(), 'it recovers')
    t.ok(rig.drainsTo(0.3), 'the expired values go')
    t.ok(rig.peakShare < 0.99, `the fullest disk was at ${rig.peakShare}`)
    t.same([await outage.wrongOrders(), rig.cluster.crashes], [[], []])
  })
