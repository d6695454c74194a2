// test: slow
import t from 'tap'
import type { Got, PutReply, Refused } from '../../../actors/coordinator/coordinator-protocol.ts'
import { type ChangesPulled, feedServerOf, wholeReply } from '../../../actors/feed/feed-protocol.ts'
import type { GroupsListed } from '../../../actors/feed/groups/group-protocol.ts'
import { coordinatorAddressOf, ownersOf } from '../../../actors/ring/ring-view.ts'
import { type Address, type Message, refTo, threadAddressOf } from '../../../bus/bus.ts'
import { groupBucket, keyInPartition } from '../../../model/key.ts'
import { contextForClient } from '../../../model/versions/siblings.ts'
import { decodeSiblingsOrEmpty } from '../../../model/versions/siblings-codec.ts'
import type { Behaviour } from '../../../runtime/actor.ts'
import { treeOf } from '../../../simulation/clients/client-crew.ts'
import { fits } from '../../patterns.ts'
import { noticedMs, SmallDisks } from '../load/small-disks-rig.ts'

/** Each disk has 2,400 KB above its mark. Of these, 800 KB are kept for deletes. */
const diskKilobytes = 12_000

function rigOf(hosts: number) {
  const rig = new SmallDisks(Array.from({ length: hosts }, () => diskKilobytes))
  const { cluster } = rig
  let count = 0
  const ask = <Reply>(to: Address, request: Message): Reply => {
    const replies: Reply[] = []
    const behaviour: Behaviour<void, Message> = {
      kind: 'asker',
      start: (_, context) => context.send(refTo<Message>(to), { ...request, replyTo: context.replyRef(1) }, 20_000),
      receive: (_, message) => void replies.push(message as Reply)
    }
    cluster.simulation.host(`asker-${++count}`).thread('client', { tree: treeOf(behaviour, undefined) })
    cluster.simulation.runUntil(() => replies.length > 0, 20_000, 10)
    return replies[0]!
  }
  const askFeeds = <Reply>(host: string, request: Message & Record<string, unknown>) =>
    ask<Reply>(feedServerOf(threadAddressOf(host, 'data-0')), request)
  /** Joins the group, confirms what it gets for some time, and leaves. @returns the keys, sorted */
  const consume = (host: string, ms: number, leaves = true): string[] => {
    const share = { group: 'g', member: `m${++count}`, seen: 0 }
    const keys = new Set<string>()
    let since = ''
    const pull = (more = {}) => {
      const request = { kind: 'pull-changes', bucket: 'b', prefix: '', since, waitMs: 1_000, share: { ...share, ...more } }
      const pulled = askFeeds<ChangesPulled | Refused>(host, request)
      if (pulled.kind !== 'changes-pulled') throw new Error(JSON.stringify(pulled))
      return pulled
    }
    for (const untilMs = cluster.clock.now() + ms; cluster.clock.now() < untilMs; ) {
      const pulled = pull()
      ;[since, share.seen] = [pulled.position, pulled.number!]
      for (const { key } of pulled.changes) keys.add(key.slice(2))
    }
    if (leaves) pull({ leavesAfter: wholeReply })
    return [...keys].sort()
  }
  const leaveFree = (bytes: number): void => {
    for (const { disk } of cluster.machines) disk.otherBytes += disk.freeBytes - bytes
    rig.site.wait(noticedMs)
  }
  /** Replaces a record in the bucket of groups, as a feed server does. @returns the code of the fault, or `written` */
  const store = async (name: string, bytes: number): Promise<string> => {
    const { view } = await rig.site.describe(rig.site.running[0]!)
    const owner = ownersOf(view, 0, view.replicas).find(({ state }) => state === 'up')!
    const key = keyInPartition(`${groupBucket}\0${name}.`, 0, view.partitions)
    const terms = { key, options: { level: 'quorum', sloppy: false }, hops: 0, timeoutMs: 2_000 }
    const to = coordinatorAddressOf(owner, 0)
    const context = contextForClient(decodeSiblingsOrEmpty(ask<Got>(to, { kind: 'get', ...terms }).siblings))
    const put = { value: Buffer.alloc(bytes, 'x'), contentType: '', context, mode: 'put', ifMatch: '', ttlSeconds: 0 }
    const reply = ask<PutReply>(to, { kind: 'put', ...put, ...terms })
    // Hosts measure their disks once a second.
    rig.site.wait(1_000)
    return 'fault' in reply ? reply.fault.code : reply.kind
  }
  const groups = (host: string) => askFeeds<GroupsListed>(host, { kind: 'list-groups' }).groups
  return { rig, cluster, consume, leaveFree, store, groups }
}

for (const hosts of [3, 5])
  for (const freeBytes of [2_000_000, 600_000, 100_000])
    t.test(`groups on full disks: ${hosts} hosts with ${freeBytes} bytes free → a group takes members, and moves`, async t => {
      const { rig, cluster, consume, leaveFree, groups } = rigOf(hosts)
      const { view } = await rig.site.describe('h1')
      const [first, second, third] = ownersOf(view, 0, 3).map(({ name }) => name)
      consume(first!, 3_000)
      t.same(await rig.fill('b', 4), [])
      leaveFree(freeBytes)
      fits(t, await rig.fill('b', 2), [{ code: 'storage_full' }, { code: 'storage_full' }])

      t.same(consume(first!, 5_000, false), ['k0', 'k1', 'k2', 'k3'])
      fits(t, groups(second!), [{ host: first, members: 1, behind: 0 }])
      cluster.kill(first!, true)
      rig.site.wait(noticedMs)
      await rig.delete('b', 0)
      t.same(consume(second!, 30_000), ['k0'], 'the stored position is after the other keys')
      t.same(consume(third!, 15_000), [])
    })

t.test('groups on full disks: a record is replaced each second while an owner is down → no old version stays', async t => {
  const { rig, cluster, leaveFree, store } = rigOf(5)
  const { view } = await rig.site.describe('h1')
  rig.kill(ownersOf(view, 0, 3)[0]!.name)
  leaveFree(790_000)
  for (let second = 0; second < 100; second++) t.equal(await store('g', 50_000), 'written')
  for (const { disk } of cluster.machines) t.ok(disk.freeBytes > 730_000, `${disk.freeBytes} bytes are left`)
})
