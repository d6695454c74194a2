import t from 'tap'
import type { VnodeMessage } from '../../../actors/vnode/vnode-protocol.ts'
import { keyOfText } from '../../../model/key.ts'
import type { Siblings } from '../../../model/versions/siblings.ts'
import { decodeSiblings, decodeSiblingsOrEmpty, encodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { recordsOfPart } from '../../../ops/backup/part-records.ts'
import { siblings, version } from '../../model/records.ts'
import { backupDirectory, BackupOperator, keepsTombstones } from '../backup/backup-rig.ts'
import { servingCluster } from '../serving-cluster.ts'

/* Two records of a last-write-wins key, each of which has dropped the other's version. `mergeBy` keeps the older one. */

const key = keyOfText('latest', 'k')
const seen = [3, 1, 5, 1]
const newer = siblings([version(3, 1, { modifiedMs: 900 })], seen)
const older = siblings([version(5, 1, { modifiedMs: 200 })], [...seen, 8, 1])
const terms = { key, resolver: 'last-write-wins', durability: 'flushed' } as const

function textsOf({ versions }: Siblings): string[] {
  return versions.map(({ value }) => Buffer.from(value).toString())
}

function site(seed: number) {
  const { cluster, client } = servingCluster({ seed, hosts: 3, partitions: 2, uidFirst: 100 * seed, ...keepsTombstones })
  client.setBucket('latest', { resolver: 'last-write-wins' })
  const hosts = cluster.machines.map(({ name }) => name)
  const send = (host: string, message: object) => client.vnode(host, key, replyTo => ({ ...message, replyTo }) as VnodeMessage)
  return {
    cluster,
    hosts,
    send,
    operator: new BackupOperator(cluster),
    /** @param records one for each host */
    store(...records: Siblings[]): void {
      for (const [at, record] of records.entries())
        send(hosts[at]!, { kind: 'replicate', siblings: encodeSiblings(record), ...terms })
    },
    read(host: string): string[] | undefined {
      const reply = send(host, { kind: 'read', key })
      return reply?.kind === 'record' ? textsOf(decodeSiblingsOrEmpty(reply.siblings)) : undefined
    }
  }
}

t.test('crossed replicas: a backup reads both → it has the key', async t => {
  const { operator, store } = site(1)
  store(newer, older, newer)
  const directory = backupDirectory(t)
  const cut = await operator.backUp(directory)
  const found: string[] = []
  for (const part of cut.parts)
    for await (const { record } of recordsOfPart(directory, part, cut.partitions)) found.push(...textsOf(decodeSiblings(record)))
  t.strictSame(found, ['5:1'])
})

for (const [name, backedUp, present] of [
  ['the backup crosses the cluster', older, [newer, newer, newer]],
  ['the owners cross each other', siblings([version(3, 1, { modifiedMs: 900 })]), [newer, older, newer]]
] as const)
  t.test(`crossed replicas: a restore, and ${name} → every owner keeps a value`, async t => {
    const [from, to] = [site(2), site(3)]
    from.store(backedUp, backedUp, backedUp)
    to.store(...present)
    const directory = backupDirectory(t)
    const { failed, deleted } = await to.operator.restore(directory, await from.operator.backUp(directory))
    t.strictSame([failed, deleted, to.hosts.map(to.read)], [0, 0, [['5:1'], ['5:1'], ['5:1']]])
  })

t.test('crossed replicas: a hint crosses its host’s record, or another hint → a read has a value', async t => {
  const { cluster, send, store, read } = site(4)
  const hint = (host: string, target: number, record: Siblings) =>
    send(host, { kind: 'hint', target, siblings: encodeSiblings(record), ...terms })
  store(newer)
  hint('h1', 7_001, older)
  hint('h2', 7_001, older)
  hint('h2', 7_002, newer)
  t.strictSame([read('h1'), read('h2'), cluster.crashes], [['5:1'], ['5:1'], []])
})

t.test('crossed replicas: a touch has read the other → it renews a value', async t => {
  const { send, store, read } = site(5)
  store(newer)
  const touch = { kind: 'write', value: new Uint8Array(0), contentType: '', tombstone: false, modifiedMs: 1_000, expiresMs: 0 }
  send('h1', { ...touch, ...terms, context: undefined, renews: older })
  t.strictSame(read('h1'), ['5:1'])
})
