import t, { type Test } from 'tap'
import type { Bucket } from '../../../api/client/bucket.ts'
import { hostOf } from '../../../bus/bus.ts'
import type { BucketProperties } from '../../../model/bucket-properties.ts'
import { bucketOf } from '../../../model/key.ts'
import type { StoreWrite } from '../../../simulation/cluster/simulated-cluster.ts'
import { ClientProcess } from '../../../simulation/programs/client-process.ts'
import { ProgramWorld } from '../../../simulation/programs/program-world.ts'

const names = Array.from({ length: 12 }, (_, at) => `lease${at}`)
const ttl = 8

/** Three hosts, of which h3 can be cut off together with the program `inside`. */
class Leases {
  readonly world: ProgramWorld
  /** Number of records that have been written in the bucket. */
  writes = 0
  inside!: Bucket<unknown>
  outside!: Bucket<unknown>

  constructor(hosts: number) {
    const onWrite = ({ key }: StoreWrite): void => void (this.writes += Number(bucketOf(key) === 'leases'))
    this.world = new ProgramWorld({ seed: 5, threads: 1, hosts, placement: 'teams', onWrite }, 'leases')
  }

  async open(properties: Partial<BucketProperties>): Promise<void> {
    const { world } = this
    for (const name of world.hosts) world.cluster.start(name)
    await world.pause(6_000)
    this.inside = new ClientProcess(world, 'inside').store.bucket('leases')
    this.outside = new ClientProcess(world, 'outside').store.bucket('leases')
    await world.pause(500)
    await world.insist('configure', () => this.inside.configure({ type: 'consistent', ...properties }))
  }

  /** Writes the values, and lets them expire while only h3 has their renewals. */
  async failRenewals(t: Test): Promise<void> {
    const written = await Promise.all(names.map(name => this.inside.put(name, 'held', { ttl })))
    this.world.cluster.network.partition([
      ['h3', 'inside'],
      ['h1', 'h2', 'outside']
    ])
    const before = this.writes
    const renewals = await Promise.allSettled(
      names.map((name, at) =>
        at % 2 === 0 ? this.inside.touch(name, 900) : this.inside.put(name, 'kept', { ifMatch: written[at]!.etag! })
      )
    )
    t.strictSame([...new Set(renewals.map(({ status }) => status))], ['rejected'])
    t.ok(this.writes > before, 'h3 has stored renewals')
    await this.world.pause(2_000 * ttl)
  }

  async reunite(): Promise<void> {
    this.world.cluster.network.heal()
    await this.world.pause(20_000)
  }

  /** The keys for which a get finds a value. */
  async found(): Promise<string[]> {
    const has = await Promise.all(names.map(name => this.world.insist('get', () => this.outside.has(name))))
    return names.filter((_, at) => has[at])
  }

  async listed(): Promise<string[]> {
    const keys: string[] = []
    for await (const key of this.outside.keys()) keys.push(key as string)
    return keys
  }
}

function test(
  name: string,
  script: (t: Test, leases: Leases) => Promise<void>,
  hosts = 3,
  properties: Partial<BucketProperties> = {}
): void {
  t.test(`I31: consistent expiry: ${name}`, async t => {
    const leases = new Leases(hosts)
    await leases.world.run(leases.open(properties).then(() => script(t, leases)))
    t.strictSame(leases.world.cluster.crashes, [])
  })
}

const answers: Readonly<Record<string, (bucket: Bucket<unknown>, name: string) => Promise<unknown>>> = {
  'a get': (bucket, name) => bucket.get(name),
  'a delete': (bucket, name) => bucket.delete(name),
  'a touch': (bucket, name) => bucket.touch(name, 900),
  'a refused write': (bucket, name) => bucket.put(name, 'late', { ifMatch: '*' }).catch(() => undefined)
}

for (const [call, make] of Object.entries(answers))
  for (const jobs of call === 'a get' ? (['off', 'on'] as const) : (['off'] as const))
    test(
      `${call} has found no value, jobs ${jobs} → a failed renewal brings none back, to gets or listings`,
      async (t, leases) => {
        await leases.failRenewals(t)
        await Promise.all(names.map(name => make(leases.outside, name)))
        await leases.reunite()
        t.strictSame([await leases.listed(), await leases.found()], [[], []])
      },
      3,
      { jobs }
    )

test('no answer has relied on it → a failed renewal may still take effect', async (t, leases) => {
  await leases.failRenewals(t)
  await leases.reunite()
  t.ok((await leases.found()).length > 0)
})

test('a feed has reported it → a failed renewal brings no value back', async (t, leases) => {
  const last = new Map<string, string>()
  const follow = async (): Promise<void> => {
    for await (const { key, op } of leases.outside.changes()) last.set(key as string, op)
  }
  leases.world.spawn(follow())
  await leases.world.pause(2_000)
  await leases.failRenewals(t)
  t.strictSame(
    names.map(name => last.get(name)),
    names.map(() => 'expire')
  )
  await leases.reunite()
  t.strictSame([[...new Set(last.values())], await leases.found()], [['expire'], []])
})

for (const hosts of [1, 3])
  test(
    `${hosts} hosts → gets of live and absent keys write nothing, nor do any after the first of an expired one`,
    async (t, leases) => {
      const { outside, world } = leases
      const writesOfGets = async (): Promise<number> => {
        const before = leases.writes
        await Promise.all(['lease0', 'absent'].map(name => outside.get(name)))
        await world.pause(100)
        return leases.writes - before
      }
      await outside.put('lease0', 'held', { ttl: 1 })
      await world.pause(100)
      const live = await writesOfGets()
      await world.pause(1_000)
      t.strictSame([live, await writesOfGets(), await writesOfGets()], [0, hosts === 1 ? 0 : 3, 0])
    },
    hosts
  )

test('a value expires while its reply travels, and a touch renews it meanwhile → the get shows it', async (t, {
  world,
  inside,
  outside
}) => {
  await inside.put('lease0', 'held', { ttl: 1 })
  await world.pause(700)
  const { network, clock } = world.cluster
  network.intercept((_, { to, message }, deliver) => {
    const isLate = message.kind === 'got' && hostOf(to.address) === 'outside'
    if (isLate) clock.after(500, deliver)
    return isLate
  })
  const reading = outside.get('lease0')
  await world.pause(50)
  t.ok(await inside.touch('lease0', 900))
  t.equal((await reading)?.value, 'held')
})
