import t from 'tap'
import type { PutRequest, StoreReply } from '../../../actors/coordinator/coordinator-protocol.ts'
import { emptyContext } from '../../../model/causal-context.ts'
import { numberIn, operationOf } from '../../../model/count.ts'
import { mutationType } from '../../../model/mergeable/mutation.ts'
import { fits } from '../../patterns.ts'
import { backupDirectory } from '../backup/backup-rig.ts'
import { pull, shown } from '../feeds/feed-rig.ts'
import { keyNamed, Site } from '../backup/restore-site.ts'

const hosts = ['h1', 'h2', 'h3']

/** Sends a write to one host amid 60 increments, one each millisecond. @returns the results of the increments */
function amidIncrements({ cluster, client }: Site, name: string, host: string, value: string, terms: Partial<PutRequest>) {
  const key = keyNamed(name)
  const replies = Array.from({ length: 60 }, (_, at) => {
    if (at === 30) client.startPut(host, key, value, 0, terms)
    cluster.clock.advance(1)
    return client.startPut('h1', key, operationOf(1), 0, { contentType: mutationType }) as readonly StoreReply[]
  })
  cluster.clock.advance(200)
  return replies.map(([reply]) => (reply?.kind === 'written' ? numberIn(reply.value!) : Number.NaN))
}

/** A delete that has not seen the key's last increment. */
async function deleteBesideCount({ operator }: Site, name: string): Promise<void> {
  await operator.setBucket('b', { resolver: 'siblings' })
  await operator.during(operator.core.delete({ key: keyNamed(name), context: emptyContext, ifMatch: '' }, {}, 2_000))
}

t.test('counts: a set at any host amid increments → it takes effect once, and no number comes twice', async t => {
  const site = new Site(1)
  for (const host of hosts)
    for (let round = 0; round < 3; round++) {
      const name = `b/${host}-${round}`
      const numbers = amidIncrements(site, name, host, '1000', { mode: 'set' })
      t.equal(new Set(numbers).size, numbers.length, name)
      t.same(site.read([name]), [`${1_000 + numbers.filter(number => number > 1_000).length}`], name)
    }
})

t.test('counts: a touch at any host amid increments → the number keeps that expiry', async t => {
  const site = new Site(2)
  for (const host of hosts)
    for (let round = 0; round < 3; round++) {
      const name = `b/${host}-${round}`
      amidIncrements(site, name, host, '', { mode: 'touch', ttlSeconds: 600 })
      t.same([site.read([name]), site.versions(name)[0]!.expiresMs > 0], [['60'], true], name)
    }
})

t.test('counts: a delete beside an increment → a feed reports a delete, and no expiry', async t => {
  const site = new Site(3)
  site.put('b/k', '{"count":1}')
  const { position } = pull(site.cluster, 'h1', '')
  await deleteBesideCount(site, 'b/k')
  t.same(shown(pull(site.cluster, 'h1', position).changes), ['delete k'])
})

t.test('counts: a restore into a cluster that already counts → older values, deletes and counts hide no number', async t => {
  const [source, target, directory] = [new Site(4), new Site(5), backupDirectory(t)]
  const names = ['b/set', 'b/counted', 'b/deleted']
  for (const name of names) source.put(name, '100', { mode: 'set' })
  for (const name of names.slice(1)) source.put(name, '{"count":1}')
  await deleteBesideCount(source, 'b/deleted')
  const cut = await source.operator.backUp(directory)
  target.cluster.clock.advance(600_000)
  for (const name of names) target.put(name, '{"count":7}')
  fits(t, await target.operator.restore(directory, cut), { known: 3, failed: 0 })
  t.same(target.read(names), ['7', '7', '7'])
})

t.test('counts: a restore of numbers that a delete hides → they are reported as deleted, and come back as new', async t => {
  const [source, other, directory] = [new Site(6), new Site(7), backupDirectory(t)]
  source.put('b/k', '{"count":4}')
  const cut = await source.operator.backUp(directory)
  for (const site of [source, other]) {
    site.put('b/k', '{"count":1}')
    await deleteBesideCount(site, 'b/k')
    fits(t, await site.operator.restore(directory, cut), { deleted: 1 })
    fits(t, await site.operator.restore(directory, cut, { asNew: true }), { minted: 1 })
    t.same(site.read(['b/k']), ['4'])
  }
})

t.test('counts: the disk of the first owner fails → no increment is acknowledged, whatever its quorum', async t => {
  const outcomesWith = (options: PutRequest['options']): string[] =>
    hosts.map(host => {
      const { cluster, client } = new Site(8)
      cluster.machine(host).disk.failing = true
      const replies = client.startPut('h1', keyNamed('b/k'), operationOf(1), 0, { contentType: mutationType, options })
      cluster.clock.advance(200)
      const [reply] = replies as readonly StoreReply[]
      return reply?.kind === 'refused' ? `${reply.fault.code} ${reply.fault.outcome}` : `${reply?.kind}`
    })
  for (const options of [{}, { replicas: 1 }])
    t.same(outcomesWith(options).toSorted(), ['storage_failed indeterminate', 'written', 'written'])
})

t.test('counts: the disk of any owner hangs → even a weak increment does not wait for it', async t => {
  for (const host of hosts) {
    const { cluster, client } = new Site(9)
    cluster.machine(host).disk.slowMs = Number.POSITIVE_INFINITY
    const replies = client.startPut('h1', keyNamed('b/k'), operationOf(1), 0, {
      contentType: mutationType,
      options: { replicas: 1 }
    })
    cluster.clock.advance(200)
    fits(t, replies, [{ kind: 'written' }])
  }
})
