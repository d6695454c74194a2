import t from 'tap'
import { StoreError } from '../../../api/requests/errors.ts'
import type { PropertyChanges } from '../../../model/bucket-properties.ts'
import { keyOfText, partitionOf, positionOf } from '../../../model/key.ts'
import { Site } from '../../../simulation/operator/site.ts'
import { rejectsWith } from '../../patterns.ts'
import { servingCluster } from '../serving-cluster.ts'

const partitions = 8
const names = Array.from({ length: 12 }, (_, at) => `k${10 + at}`)
const kinds: Readonly<Record<string, PropertyChanges>> = {
  plain: { n: 3 },
  latest: { resolver: 'last-write-wins' },
  counts: { type: 'counter' },
  votes: { type: 'consistent' },
  wide: { n: 4 },
  lopsided: { r: 3, w: 1 }
}

function all<T>(site: Site, loop: AsyncIterable<T>): Promise<T[]> {
  const collect = async (): Promise<T[]> => {
    const items: T[] = []
    for await (const item of loop) items.push(item)
    return items
  }
  return site.during(collect())
}

function ignored(error: unknown): undefined {
  if (!(error instanceof StoreError)) throw error
}

t.test('quorum listing: hosts miss writes, then n changes, one joins and one dies → it has what strong writes left', async t => {
  // Each event has keys of its own, since a listing repairs what it meets.
  const events = ['nothing else', 'another n', 'a join', 'a dead host']
  const written = events.flatMap(event => names.slice(0, 8).map(key => event + key))
  const { cluster } = servingCluster({ seed: 1, hosts: 4, threads: 2, partitions, isCold: true })
  const site = new Site(cluster)
  const dice = cluster.random.fork('listing')
  for (const [bucket, properties] of Object.entries(kinds)) await site.admin('h1', 'bucket-set', { bucket, properties })
  /** Whether each key has a value. Keys with a failed write are left out for good. */
  const held = new Map<string, boolean>()
  const doubtful = new Set<string>()
  const change = async (name: string, key: string): Promise<void> => {
    const bucket = site.store.bucket(name)
    const draw = dice.next()
    const options = { sloppy: false, ttl: draw < 0.4 ? 1 : 3_600 }
    const write =
      draw < 0.25
        ? bucket.delete(key, { sloppy: false })
        : name === 'counts'
          ? bucket.apply(key, { increment: 1 }, { sloppy: false })
          : name === 'lopsided' && draw >= 0.4
            ? bucket.put(key, draw, options)
            : bucket.set(key, draw, options)
    if ((await write.catch(ignored)) === undefined) doubtful.add(name + key)
    held.set(name + key, draw >= (name === 'counts' ? 0.25 : 0.4))
  }
  for (const away of ['h2', 'h3']) {
    cluster.network.isolate(away)
    site.wait(8_000)
    await site.describe('h1')
    await site.during(Promise.all(Object.keys(kinds).flatMap(name => written.map(key => change(name, key)))))
    cluster.network.heal()
    site.wait(12_000)
  }
  t.ok(doubtful.size < held.size / 3)
  for (const event of events) {
    if (event === 'a dead host') cluster.kill('h4', false)
    if (event === 'a join') {
      cluster.start(cluster.add().name)
      for (let polls = 0; polls < 200 && (await site.describe('h1')).view.future.length === 0; polls++) site.wait(10)
      t.not(site.store.ring!.future.length, 0)
    }
    if (event === 'another n') await site.admin('h1', 'bucket-set', { bucket: 'plain', properties: { n: 4 } })
    for (const name of Object.keys(kinds)) {
      if (name === 'lopsided' && event === 'a dead host') {
        await rejectsWith(t, site.admin('h1', 'keys', { bucket: name, consistency: 'quorum' }), { code: 'quorum_unavailable' })
        continue
      }
      const bucket = site.store.bucket<number, string>(name)
      const isKnown = (key: string): boolean => !doubtful.has(name + key)
      const expected = written.filter(key => key.startsWith(event) && isKnown(key) && held.get(name + key))
      const options = { consistency: 'quorum', prefix: event, pageSize: 2 + Math.floor(dice.next() * 8) } as const
      const [keys, entries] = await Promise.all([
        all(site, bucket.keys(options)),
        all(site, bucket.entries({ reverse: true, ...options }))
      ])
      t.same(keys.filter(isKnown), expected, name)
      t.same(entries.map(({ key }) => key).filter(isKnown), expected.toReversed(), name)
    }
  }
  t.same(cluster.crashes, [])
})

t.test(
  'entries: owners agree, lag or hold a damaged record → each entry is what a get returns; agreed ones cost no get',
  async t => {
    const { cluster } = servingCluster({ seed: 9, hosts: 3, threads: 1, partitions })
    const site = new Site(cluster)
    await site.describe('h1')
    const bucket = site.store.bucket<string>('b')
    const setAll = (value: string) => site.during(Promise.all(names.map(key => bucket.set(key, value, { w: 3 }))))
    const values = async () => (await all(site, bucket.entries())).map(({ value }) => value)
    await setAll('old')
    const before = site.store.figures().requests
    const entries = await all(site, bucket.entries())
    t.equal(site.store.figures().requests - before, 4, 'two for the ring, and one for each of two owners')
    t.same(entries, await site.during(Promise.all(names.map(async key => ({ key, ...(await bucket.get(key)) })))))

    const { disk } = cluster.machine('h2')
    const old = names.map(name => {
      const key = keyOfText('b', name)
      const partition = partitionOf(positionOf(key), partitions)
      return { partition, key, record: disk.pairs(partition)!.get(key) }
    })
    await setAll('new')
    const expected = names.map(() => 'new')
    disk.write(old)
    t.same(await values(), expected)
    // Read repair must not bring the records back.
    site.wait(100)
    disk.write(old.map(pair => ({ ...pair, record: undefined })))
    t.not((await all(site, bucket.keys())).length, names.length, 'one owner is not enough')
    t.same(await all(site, bucket.keys({ consistency: 'quorum' })), names)
    await setAll('new')
    for (const { partition, key } of old) disk.corrupt(partition, key)
    t.same(await all(site, bucket.keys()), names)
    site.wait(5_000)
    const repaired = old.findIndex(({ partition, key }) => !disk.isCorrupt(partition, key))
    t.not(repaired, -1, 'what the listing met is repaired')

    await site.admin('h1', 'bucket-set', { bucket: 'b', properties: { merge: 'joined' } })
    site.store.resolver<string>('joined', both => both.toSorted().join())
    await site.during(bucket.put(names[repaired]!, 'other', { w: 3 }))
    t.same(await values(), expected.with(repaired, 'new,other'))
    t.same(cluster.crashes, [])
  }
)

t.test('entries: the only host has just restarted → the page has the values, and they cost no get', async t => {
  const { cluster } = servingCluster({ seed: 4, hosts: 1, threads: 1, partitions })
  const site = new Site(cluster)
  await site.describe('h1')
  const bucket = site.store.bucket<string>('b')
  await site.during(Promise.all(names.map(key => bucket.set(key, key))))
  cluster.kill('h1', false)
  cluster.start('h1')
  site.wait(3_000)
  t.ok((await site.describe('h1')).view.hosts[0]!.isBack)
  const before = site.store.figures().requests
  const values = (await all(site, bucket.entries())).map(({ value }) => value)
  t.same([values, site.store.figures().requests - before], [names, 3])
})
