import { keyOfText } from '../../model/key.ts'
import type { ClusterActs } from './cluster-acts.ts'
import { type ConsumerWorld, followedBucket } from './consumer-world.ts'
import { inBatches, keysOf, type Writer } from './writer.ts'

/** These keys fill the queue of a feed twice over. */
const bulkKeys = 150
const bulkBytes = 8_000
const rushKeys = 250
const backlogKeys = 120
/** More large values than a data thread keeps in memory for feeds. */
const floodWrites = 1_000
/** Long enough for a missed change to count as delayed, before a later gap can hide it. */
const aftermathMs = 25_000
const purgeMsMax = 90_000
/** Less than a change takes in a list. */
const entryBytesMin = 50
/** Time for all consumers to end, and for a host that is back to catch up. */
const absenceMs = 16_000

/** Runs `act` while all consumers have ended, or are stuck in their handlers. */
export async function whilePaused(world: ConsumerWorld, how: 'away' | 'stalled', act: () => Promise<void>): Promise<void> {
  world.say(`consumers are ${how}`)
  world.phase = how
  await world.pause(1_000)
  await act()
  world.say('consumers continue')
  world.phase = 'usual'
}

/** While consumers pause, many large values are written, and then deleted or left to expire. The pause outlasts their tombstones. */
export async function pausePastPurge(world: ConsumerWorld, writer: Writer): Promise<void> {
  const { dice } = writer.process
  const keys = keysOf('bulk', bulkKeys)
  const expires = dice.next() < 0.6
  const stored = new Set<string>(keys.map(key => keyOfText(followedBucket, key)))
  const isPurged = (): boolean =>
    world.hosts.every(host => {
      const { disk } = world.cluster.machine(host)
      return disk.partitions().every(partition => [...(disk.pairs(partition) ?? [])].every(([key]) => !stored.has(key)))
    })
  await whilePaused(world, dice.next() < 0.6 ? 'away' : 'stalled', async () => {
    await inBatches(keys, key => writer.write(key, expires ? 'expiring' : 'set', { bytes: bulkBytes }))
    if (!expires) await inBatches(keys, key => writer.write(key, 'delete'))
    // The flood pushes the tombstones out of the hosts' memory.
    if (!expires) await flood(world, writer)
    world.say((await world.until(isPurged, purgeMsMax, 2_000)) ? 'tombstones are purged' : 'some tombstones stay')
  })
  await world.pause(aftermathMs)
}

/** All consumers are quick for a while, and so get large replies. Then the slow ones become very slow, and the keys change again. */
export async function rush(world: ConsumerWorld, writer: Writer): Promise<void> {
  const writeAll = (): Promise<unknown> => Promise.all(keysOf('rush', rushKeys).map(key => writer.write(key, 'set')))
  world.phase = 'quick'
  await writeAll()
  await world.pause(1_000)
  await writeAll()
  await world.pause(40)
  world.phase = 'rush'
  await world.pause(1_000)
  await writeAll()
  await world.pause(aftermathMs)
  world.phase = 'usual'
}

/**
 * Runs an act that begins while changes wait, and that writes their keys once more. A host that continues to deliver its backlog
 * then overwrites newer work, and no later write hides that.
 */
export async function withBacklog(
  world: ConsumerWorld,
  writer: Writer,
  act: (rewrite: () => Promise<void>) => Promise<void>
): Promise<void> {
  const keys = keysOf('rush', backlogKeys)
  const rewrite = async (): Promise<void> => void (await Promise.all(keys.map(key => writer.write(key, 'set'))))
  if (writer.process.dice.next() < 0.7) world.phase = 'rush'
  await rewrite()
  await act(rewrite)
  world.phase = 'usual'
}

/**
 * A host and the consumers are away while more keys change than the lists hold. The consumers see the host return with a list that
 * looks whole, and pause again while its repair makes that list overflow, too.
 */
export async function overflow(world: ConsumerWorld, writer: Writer, acts: ClusterActs): Promise<void> {
  const { limits, n } = world.scenario
  const count = Math.ceil((1.5 * (limits.backlog ?? 0) * world.hosts.length) / n / entryBytesMin)
  const host = acts.stop()
  await whilePaused(world, 'away', async () => {
    await world.pause(absenceMs)
    await inBatches(keysOf('many', count), key => writer.write(key, 'set'))
    await world.pause(2_000)
  })
  world.say(`${host} starts`)
  world.cluster.start(host)
  await world.pause(500 + writer.process.dice.next() * 3_000)
  await whilePaused(world, 'away', async () => {
    await acts.settle()
    await world.pause(absenceMs)
  })
  await world.pause(aftermathMs)
}

export function flood(world: ConsumerWorld, writer: Writer): Promise<void> {
  return writer.flood(floodWrites * world.scenario.threads * world.hosts.length)
}
