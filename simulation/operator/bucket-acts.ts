import type { PropertyChanges } from '../../model/bucket-properties.ts'
import { keyOfText, keyText } from '../../model/key.ts'
import { holdsLog } from '../../model/mergeable/entry.ts'
import { decodeSiblings } from '../../model/versions/siblings-codec.ts'
import { answered } from '../../ops/host-questions.ts'
import { pick } from './act.ts'
import { without } from './expected.ts'
import { expiryErrorMsMax, type Operator, ownBuckets, twin } from './operator.ts'
import { insist } from './way-back.ts'

/** Until the others consider a silent host down. */
export const noticeMs = 6_000
/** Includes the longest pause between two attempts at a floor. */
const purgeMsMax = 420_000
/** Enough unless hosts have restarted or moved data in the last minutes. */
const usualPurgeMs = 50_000
const daySeconds = 86_400
const browsesMax = 8

/** Clears some keys of any bucket, or drops it. The operator's own buckets may then get another type. */
export async function clear(operator: Operator): Promise<void> {
  const { dice, site } = operator
  if (operator.chance(0.4)) return retype(operator, pick(Object.keys(ownBuckets), dice), Object.values(ownBuckets))
  const [bucket, prefix] = [pick(operator.buckets, dice), pick(['', 'k1', undefined], dice)]
  await insist(site, 'the clear', () => operator.clearAt(operator.anyHost(), bucket, prefix))
  await operator.verifyKeys('a clear')
}

async function retype(operator: Operator, bucket: string, choices: readonly PropertyChanges[]): Promise<void> {
  await insist(operator.site, 'the drop', () => operator.clearAt(operator.anyHost(), bucket, undefined))
  await operator.configure(bucket, pick(choices, operator.dice))
  await operator.write([bucket], 1)
}

/** A host misses changes of a bucket. It gets a command and reads as soon as it is back, perhaps before any other host is. */
export async function returnStale(operator: Operator): Promise<void> {
  const { dice, site, ports, expected } = operator
  const { cluster } = site
  const stale = operator.anyHost()
  const others = without(site.hosts, [stale])
  // A consistent bucket can be dropped only while all hosts are up.
  const bucket =
    pick(
      Object.keys(ownBuckets).filter(name => expected.properties(name).type !== 'consistent'),
      dice
    ) ?? 'orders'
  ports.say(`${stale} stops`)
  cluster.stop(stale)
  site.wait(noticeMs)
  if (operator.chance(0.7))
    await retype(operator, bucket, [{ type: 'set' }, { type: 'set' }, { resolver: 'last-write-wins' }, {}])
  else await operator.configure(bucket, anyChange(operator))
  await operator.write()
  const isAlone = operator.chance(0.6)
  if (isAlone) for (const host of others) cluster.stop(host)
  ports.say(`${stale} starts${isAlone ? ', after all others have stopped' : ''}`)
  cluster.start(stale)
  site.wait(isAlone ? noticeMs : 200 * dice.next() ** 2)
  const [change, prefix] = [operator.chance(0.6) ? anyChange(operator) : undefined, pick(['', 'k1', undefined], dice)]
  const command = () =>
    change === undefined ? operator.clearAt(stale, bucket, prefix) : operator.configureAt(stale, bucket, change)
  const [isDone] = await Promise.all([answered(command().then(() => true)), operator.browse(stale, [bucket])])
  for (const host of others) cluster.start(host)
  for (let round = 0; round < browsesMax; round++) {
    site.wait(2 ** round)
    await operator.browse(stale, [bucket])
  }
  if (isDone !== true) await insist(site, `the command at ${stale}`, command)
}

function anyChange({ dice }: Operator): PropertyChanges {
  return pick([{ ttl: (2 + dice.below(100)) * daySeconds }, { ttl: null }, { r: 2 }, { r: null }], dice)
}

/** Reads at every host, and with a merge function, which writes its result back. */
export async function read(operator: Operator): Promise<void> {
  const { site, ports } = operator
  for (const host of site.hosts) await operator.browse(host)
  const carts = site.store.bucket<string>('carts')
  const name = operator.event()
  site.store.resolver<string>('joined', values => values.toSorted().join())
  await operator.configure(carts.name, { merge: 'joined' })
  site.wait(1_000)
  for (const value of ['a', 'b'])
    for (const key of [name, name + twin])
      await insist(site, 'a put', () => site.during(carts.put(key, value, { ttl: daySeconds })))
  await insist(site, 'a get', () => site.during(carts.get(name)))
  const expiryOf = async (key: string): Promise<number> =>
    (await insist(site, 'a get', () => site.during(carts.getBytes(key))))?.siblings[0]?.expiresMs ?? 0
  const [readMs, unreadMs] = [await expiryOf(name), await expiryOf(name + twin)]
  if (Math.abs(readMs - unreadMs) > expiryErrorMsMax)
    ports.check.report(
      'I37',
      keyOfText(carts.name, name),
      `a read that merged carts/${name} changed its expiry from ${unreadMs} to ${readMs}`
    )
}

/** Waits until the tombstones of the model's keys are purged, except those that keep ids of operations for minutes. */
export async function purge(operator: Operator, isPatient = false): Promise<void> {
  const { site, ports } = operator
  await operator.awaitService()
  const isTombstone = (record: Uint8Array): boolean =>
    decodeSiblings(record).versions.every(each => each.tombstone && !holdsLog(each))
  const left = () => site.records().find(([key, record]) => operator.keys.has(key) && isTombstone(record))?.[0]
  if (site.cluster.simulation.runUntil(() => left() === undefined, isPatient ? purgeMsMax : usualPurgeMs, 1_000))
    ports.say('tombstones are purged')
  else if (isPatient)
    ports.check.report('I39', left(), `the tombstone of ${keyText(left()!)} is not purged after ${purgeMsMax / 1000} s`)
}
