import t from 'tap'
import type { PutRequest } from '../../../actors/coordinator/coordinator-protocol.ts'
import { busyExcess } from '../../../actors/vnode/writes/busy-keys.ts'
import { keyOfText } from '../../../model/key.ts'
import { fineStepMs, newest, type Sibling, type Siblings } from '../../../model/versions/siblings.ts'
import { decodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { versionWithRange, wireOfFineSteps } from '../../../model/wire-version.ts'
import { siblings, version } from '../../model/records.ts'
import { backupDirectory, BackupOperator } from '../backup/backup-rig.ts'
import { servingCluster } from '../serving-cluster.ts'

/* The stamps of a last-write-wins key: small steps while it is busy, and whole milliseconds while it is quiet. */

const key = keyOfText('cursors', 'pointer')
const hourMs = 3_600_000
const alone = { level: 'one' } as const
const textOf = ({ value }: Sibling): string => Buffer.from(value).toString()

function site(seed: number) {
  const { cluster, client } = servingCluster({ seed, hosts: 3, partitions: 2, uidFirst: 100 * seed })
  client.setBucket('cursors', { resolver: 'last-write-wins' })
  const pass = (ms: number): void => void cluster.clock.run(cluster.clock.now() + ms)
  function recordAt(host: string): Siblings {
    const reply = client.vnode(host, key, replyTo => ({ kind: 'read', key, replyTo }))
    if (reply?.kind !== 'record') throw new Error(`${host} has no record: ${reply?.kind}`)
    return decodeSiblings(reply.siblings)
  }
  return {
    cluster,
    client,
    pass,
    recordAt,
    leadMs: (host: string): number => newest(recordAt(host))!.modifiedMs - cluster.clock.wallMs(),
    /** Writes ten times in each millisecond, at these hosts in turn. @returns the kinds of the replies */
    burst(hosts: readonly string[], count: number, terms: Partial<PutRequest> = {}): string[] {
      const replies = Array.from({ length: count }, (_, at) => {
        if (at % 10 === 0) pass(1)
        return client.startPut(hosts[at % hosts.length]!, key, `${at}`, 0, terms)
      })
      cluster.simulation.runUntil(() => replies.every(each => each.length > 0), 4_000, 1)
      return [...new Set(replies.map(([reply]) => reply?.kind ?? 'none'))]
    },
    /** The step of a clear that deletes what the step before has found. */
    clear(host: string, found: Siblings): void {
      const clears = { seen: found.context, winner: newest(found) }
      const tombstone = { value: new Uint8Array(0), contentType: '', tombstone: true, expiresMs: 0, context: found.context }
      const terms = {
        key,
        clears,
        modifiedMs: cluster.clock.wallMs(),
        resolver: 'last-write-wins',
        durability: 'flushed'
      } as const
      client.vnode(host, key, replyTo => ({ kind: 'write', replyTo, ...tombstone, ...terms }))
    }
  }
}

for (const [name, hosts, terms] of [
  ['sets at one owner', ['h1'], { mode: 'set' }],
  ['puts at one owner', ['h2'], {}],
  ['sets at all owners', ['h1', 'h2', 'h3'], { mode: 'set' }]
] as const)
  t.test(`busy key: 10,000 ${name} a second → its stamp stays near the clock`, async t => {
    const { burst, leadMs } = site(1)
    t.strictSame(burst(hosts, 1_500, terms), ['written'])
    const aheadMs = leadMs(hosts[0])
    t.ok(aheadMs < 2 * busyExcess, `${aheadMs} ms ahead`)
  })

t.test('busy key: the owners get short bursts in turn → its stamp stays near the clock', async t => {
  const { burst, leadMs } = site(2)
  for (let round = 0; round < 90; round++) burst([`h${(round % 3) + 1}`], 30)
  t.ok(leadMs('h1') < 2 * busyExcess, `${leadMs('h1')} ms ahead`)
})

t.test('busy key: after each pause, the owners take turns with 50 writes → its stamp stays near the clock', async t => {
  const { burst, pass, leadMs } = site(2)
  for (let round = 0; round < 3; round++) {
    pass(2_000)
    for (const host of ['h1', 'h2', 'h3']) burst([host], busyExcess)
    t.ok(leadMs('h1') < 1.5 * busyExcess, `${leadMs('h1')} ms ahead`)
  }
})

t.test('busy key: a host dies with a failed write, and returns after a delete → the key stays deleted', async t => {
  const { cluster, client, burst, pass } = site(3)
  burst(['h1'], 3_000)
  cluster.network.partition([['h1'], ['h2', 'h3']])
  for (let count = 0; count < 5; count++) client.startPut('h1', key, 'failed')
  pass(300)
  cluster.kill('h1', false)
  t.equal(client.delete('h2', key)?.kind, 'written')
  cluster.network.heal()
  cluster.start('h1')
  pass(15_000)
  t.strictSame(client.values('h1', key, { level: 'all' }), [])
})

t.test('busy key: it is written between the two steps of a clear → that write stays', async t => {
  const { client, pass, recordAt, clear } = site(4)
  for (let count = 0; count < 100; count++) client.startPut('h1', key, `${count}`)
  pass(100)
  const { vnode, counter, modifiedMs } = newest(recordAt('h1'))!
  t.notOk(Number.isInteger(modifiedMs), 'the last write has taken a fine step')
  clear('h1', siblings([version(vnode, counter - 1, { modifiedMs: modifiedMs - fineStepMs })]))
  t.strictSame(client.values('h2', key, { level: 'all' }), ['99'])
})

for (const past of ['was never busy', 'was busy a moment ago'] as const)
  for (const change of ['put', 'delete', 'clear'] as const)
    t.test(`quiet key that ${past}, stamps an hour ahead: a ${change} misses 400 touches → it still wins`, async t => {
      const { cluster, client, burst, pass, recordAt, clear } = site(5)
      cluster.host('h1').skew(hourMs)
      client.put('h1', key, 'old')
      if (past === 'was busy a moment ago') burst(['h2'], 500)
      else for (let count = 0; count < 100; count++) client.put(count % 2 === 0 ? 'h1' : 'h2', key, 'old')
      pass(100)
      const found = recordAt('h2')
      cluster.network.partition([['h3'], ['h1', 'h2']])
      if (change === 'clear') clear('h2', found)
      else t.equal((change === 'put' ? client.put('h2', key, 'new') : client.delete('h2', key))?.kind, 'written')
      for (let count = 0; count < 400; count++) client.put('h3', key, '', undefined, alone, { mode: 'touch', ttlSeconds: 86_400 })
      const movedMs = newest(recordAt('h3'))!.modifiedMs - newest(found)!.modifiedMs
      t.ok(movedMs > 0.75 && movedMs < 1, `the touches have moved the stamp by ${movedMs} ms`)
      cluster.network.heal()
      pass(15_000)
      t.strictSame(client.values('h3', key, { level: 'all' }), change === 'put' ? ['new'] : [])
    })

t.test('busy key: one host does not know fine steps → whole milliseconds, until it is upgraded', async t => {
  const { cluster, burst, pass, leadMs } = site(6)
  function restart(release: string | undefined): void {
    cluster.kill('h3', false)
    cluster.machine('h3').version = release
    cluster.start('h3')
    pass(15_000)
  }
  restart(versionWithRange('0.9.0', { least: 3, most: wireOfFineSteps - 1 }))
  t.strictSame(burst(['h1'], 600), ['written'])
  t.ok(leadMs('h1') > 400)
  restart(undefined)
  t.strictSame(burst(['h1'], 600), ['written'])
  t.ok(leadMs('h1') < 2 * busyExcess)
})

t.test('busy key: a backup is restored elsewhere → the last value, with its stamp', async t => {
  const [from, to] = [site(7), site(8)]
  from.burst(['h1'], 495)
  const last = newest(from.recordAt('h1'))!
  t.notOk(Number.isInteger(last.modifiedMs), 'it has taken a fine step')
  const directory = backupDirectory(t)
  await new BackupOperator(to.cluster).restore(directory, await new BackupOperator(from.cluster).backUp(directory))
  const restored = newest(to.recordAt('h2'))!
  t.strictSame([textOf(restored), restored.modifiedMs], [textOf(last), last.modifiedMs])
})
