import t from 'tap'
import { saveMsMax } from '../../../actors/membership/gossip-file.ts'
import { gossipAgentOf } from '../../../actors/membership/gossip-protocol.ts'
import { isGone, type Member } from '../../../model/membership/membership.ts'
import { RingCluster } from '../../../simulation/ring-changes/ring-cluster.ts'
import { JobRig } from '../jobs/operated-jobs-rig.ts'

const flushMs = 3_000
/** A save flushes the file and its folder. */
const slowSaveMs = 2 * flushMs
const hangs = Number.POSITIVE_INFINITY

function setDisk(cluster: RingCluster, host: string, slowMs: number): void {
  cluster.hosts.machine(host).disk.slowMs = slowMs
}

function rested(owners: number): RingCluster {
  const cluster = new RingCluster(1, { owners })
  cluster.run(5_000)
  return cluster
}

function viewed(cluster: RingCluster, at: string, host: string) {
  return cluster.watch.viewAt(at)!.hosts.find(({ name }) => name === host)
}

function savedRow(cluster: RingCluster, at: string, host: string): Member {
  return cluster.hosts.machine(at).saved!.members.find(({ name }) => name === host)!
}

function planLeave(cluster: RingCluster, host: string): void {
  cluster.plan('h1', { what: 'stage', change: { kind: 'leave', host } })
  cluster.plan('h1', { what: 'commit' })
}

t.test('slow saves: flushes of 3 s, a bucket changes → the host is never suspected, and leaves with nothing lost', async t => {
  const rig = await new JobRig(1, { hosts: 4 }).setUp({ r: 2 })
  const bucket = rig.store.bucket('orders')
  const keys = Array.from({ length: 24 }, (_, at) => `k${at}`)
  await rig.during(Promise.all(keys.map(key => bucket.set(key, key))))
  const slow = rig.cluster.machine('h4')
  const states = new Set<string>()
  rig.cluster.simulation.watch(({ message }) => {
    if (message.kind !== 'members' || slow.hasLeft) return
    states.add((message as unknown as { members: Member[] }).members.find(({ name }) => name === 'h4')!.state)
  })
  slow.disk.slowMs = flushMs
  await rig.admin('h1', 'bucket-set', { bucket: 'orders', properties: { ttl: 86_400 } })
  t.equal(slow.saved!.table['orders']?.properties.ttl, undefined, 'the change has not waited for that disk')
  rig.wait(45_000)
  t.equal(slow.saved!.table['orders']?.properties.ttl, 86_400)
  await rig.admin('h1', 'plan.stage', { change: 'leave', host: 'h4' })
  await rig.admin('h1', 'plan.commit', {})
  t.ok(rig.cluster.simulation.runUntil(() => slow.hasLeft, 90_000, 100))
  t.same([...states].sort(), ['leaving', 'left', 'up'])
  t.equal(slow.saved!.members.find(({ name }) => name === 'h4')!.state, 'left', 'it stops only once that is saved')
  const values = await rig.during(Promise.all(keys.map(key => bucket.get(key))))
  t.same([values.map(found => found?.value), rig.cluster.crashes], [keys, []])
})

t.test('slow saves: a host is asked to change a bucket → no reply, and no other host knows of it, until it is saved', t => {
  const cluster = rested(3)
  const replies: string[] = []
  cluster.hosts.simulation.watch(({ message, isArrival }) => {
    if (message.kind === 'bucket-set' && isArrival) replies.push(message.kind)
  })
  const knowing = () => cluster.running.filter(({ saved }) => saved!.table['b'] !== undefined).length
  setDisk(cluster, 'h2', flushMs)
  cluster.order('h2', { kind: 'set-bucket', bucket: 'b', properties: { ttl: 60 } })
  t.same(cluster.order('h2', { kind: 'plan', order: { what: 'tell' } }), { isRefused: false, text: '' }, 'questions are answered')
  cluster.run(slowSaveMs - 500)
  t.same([replies.length, knowing()], [0, 0])
  cluster.run(1_000)
  t.same([replies.length, knowing()], [1, 3])
  t.end()
})

t.test('slow saves: a host learns of a change of the ring → its threads get that ring only once it is saved', t => {
  const cluster = rested(4)
  setDisk(cluster, 'h2', flushMs)
  planLeave(cluster, 'h4')
  const lookAt = () => [viewed(cluster, 'h2', 'h4')!.standing, savedRow(cluster, 'h2', 'h4').standing].join()
  const seen = new Set<string>()
  cluster.within(30_000, () => seen.add(lookAt()).has('leaving,leaving'))
  t.same([...seen], ['up,up', 'leaving,leaving'])
  t.end()
})

t.test(
  'slow saves: the power fails during the save of a promise → no host has heard of it, and the change completes later',
  t => {
    const cluster = rested(4)
    const slow = cluster.hosts.machine('h2')
    setDisk(cluster, 'h2', flushMs)
    planLeave(cluster, 'h4')
    let hasCopied = false
    cluster.hosts.simulation.watch(({ to, message }) => {
      hasCopied ||= message.kind === 'arrived' && to.address === gossipAgentOf('h2').address
    })
    cluster.until('it has its data, and so promises', () => hasCopied)
    cluster.run(slowSaveMs - 1_000)
    t.same(
      ['h1', 'h3', 'h4'].map(at => viewed(cluster, at, 'h2')!.arrived),
      ['', '', '']
    )
    cluster.hosts.kill('h2', true)
    cluster.run(slowSaveMs)
    t.same([slow.saved!.promised, savedRow(cluster, 'h4', 'h4').standing], [undefined, 'leaving'])
    cluster.hosts.start('h2')
    cluster.until('the leave is over', () => cluster.hosts.machine('h4').hasLeft)
    t.same([cluster.violations, cluster.hosts.crashes], [[], []])
    t.end()
  }
)

t.test('slow saves: the slow host leads a change → no host ever knows more of its row than its disk does', t => {
  const cluster = rested(4)
  const order = ['up', 'leaving', 'drained']
  const pairs = new Set<string>()
  setDisk(cluster, 'h4', flushMs)
  planLeave(cluster, 'h4')
  cluster.until('it has left', () => {
    const [known, saved] = [savedRow(cluster, 'h1', 'h4'), savedRow(cluster, 'h4', 'h4')]
    if (order.indexOf(known.standing) > order.indexOf(saved.standing)) pairs.add(`${known.standing} before ${saved.standing}`)
    return isGone(saved.state)
  })
  t.same([[...pairs], cluster.violations], [[], []])
  t.end()
})

t.test('slow saves: the slow host is suspected → it refutes that at once, and goes on noticing that others fail', t => {
  const cluster = rested(4)
  setDisk(cluster, 'h2', 8_000)
  cluster.split(['h2'])
  cluster.until('it is suspected', () => viewed(cluster, 'h1', 'h2')!.state === 'suspect')
  const { incarnation } = savedRow(cluster, 'h2', 'h2')
  cluster.split()
  t.ok(cluster.within(4_000, () => viewed(cluster, 'h1', 'h2')!.state === 'up'))
  cluster.hosts.kill('h3', true)
  t.ok(cluster.within(10_000, () => viewed(cluster, 'h2', 'h3')!.state !== 'up'))
  t.equal(savedRow(cluster, 'h2', 'h2').incarnation, incarnation, 'its save is still open')
  t.end()
})

t.test(
  'slow saves: a save hangs → the host is up until the limit, then down and refuses orders, and returns with its disk',
  t => {
    const cluster = rested(3)
    const change = { kind: 'set-bucket', bucket: 'b', properties: { ttl: 60 } } as const
    setDisk(cluster, 'h3', hangs)
    cluster.order('h1', change)
    t.notOk(cluster.within(saveMsMax - 1_000, () => viewed(cluster, 'h1', 'h3')!.state !== 'up'))
    t.ok(cluster.within(15_000, () => viewed(cluster, 'h1', 'h3')!.state === 'down'))
    t.equal(cluster.order('h3', change)?.isRefused, true)
    setDisk(cluster, 'h3', 0)
    t.ok(cluster.within(10_000, () => cluster.unrest() === undefined))
    t.same([savedRow(cluster, 'h3', 'h1').incarnation, cluster.hosts.crashes], [savedRow(cluster, 'h1', 'h1').incarnation, []])
    t.end()
  }
)
