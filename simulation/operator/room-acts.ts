import { entryOf } from '../../actors/ring/bucket-table.ts'
import { participantsOf } from '../../actors/ring/participants.ts'
import { bucketOf, type Key } from '../../model/key.ts'
import { quorumOf } from '../../model/quorum.ts'
import type { HealthReason } from '../../ops/findings/health-table.ts'
import { type Act, type Move, moves, pick, type Remedy, type Shortage, shortages, shuffled } from './act.ts'
import { noticeMs } from './bucket-acts.ts'
import { announceMs, Disks, resumeMs, watchDisks } from './disks.ts'
import { union, without } from './expected.ts'
import { ballast, growFor, prepareMove, type ReadyMove } from './moves.ts'
import type { Operator } from './operator.ts'
import { type Probed, refusalOf, RoomProbe } from './room-probe.ts'
import { DeadEnd, insist, patienceMs, WayBack } from './way-back.ts'

const ballastKeys = 96
const valueBytes = 2_500
/** Less than any partition has of the ballast, and enough for the probes. */
const tightBytes = 4_000
/** A disk that was above its mark takes writes again once it has a tenth of the space above the mark below it too. */
const resumingShare = 0.15
const pollMs = 1_000
/** The operator acts once health has named a lack of room in this number of polls. */
const pollsShort = 4
/** Each remedy helps at least one disk for good, except the first. */
const remediesMax = 12

/** Tries a change while the disks are nearly full, and gets it done by the remedies that refusals and health name. */
export async function moveOnFullDisks(operator: Operator, act: Act): Promise<void> {
  const { site, dice } = operator
  const { move = pick(moves, dice), shortage = pick(shortages, dice), firstRemedy } = act
  await growFor(operator, move)
  await watchDisks(operator)
  operator.snapshots = undefined
  for (let index = 0; index < ballastKeys; index++)
    await operator.writeKey(ballast, `k${index}`, [operator.event().padEnd(valueBytes, '-')])
  const at = operator.anyHost()
  const probe = new RoomProbe(operator, at)
  await probe.begin()
  await operator.awaitService()
  const disks = new Disks(operator)
  const ready = await prepareMove(operator, move, at)
  operator.ports.say(`${ready.text}, with the shortage ${shortage}`)
  await new ShortMove({ operator, at, move, shortage, firstRemedy, ready, disks, probe }).play()
  await operator.verify(`${ready.text} on full disks`)
  disks.enlarge(site.running)
  // If the next act kills a host before it has reported its larger disk, the others still plan with the full one.
  site.wait(announceMs)
  if (move === 'n') await operator.configure(ballast, { n: null })
  await operator.awaitService()
  await probe.end()
  await operator.discard(ballast)
}

interface Parts {
  readonly operator: Operator
  /** The host that takes the commands. */
  readonly at: string
  readonly move: Move
  readonly shortage: Shortage
  readonly firstRemedy: Remedy | undefined
  readonly ready: ReadyMove
  readonly disks: Disks
  readonly probe: RoomProbe
}

/** One move that meets a shortage of room, from its first order until the cluster takes writes after it. */
class ShortMove {
  readonly #parts: Parts
  /** The hosts that ran before it. */
  readonly #olds: readonly string[]

  constructor(parts: Parts) {
    this.#parts = parts
    this.#olds = parts.operator.site.running
  }

  async play(): Promise<void> {
    const { operator, shortage, ready } = this.#parts
    const { site } = operator
    const short = this.#fillDisks()
    const before = await this.#holdings()
    for (const host of ready.newcomers) site.cluster.arrive(host)
    if (ready.begin !== undefined && ready.newcomers.length > 0) site.wait(noticeMs)
    const isRefused = await this.#begin(shortage === 'forced')
    if (shortage === 'shrinks') this.#shrinkOnceMoving()
    const lacking = await this.#follow()
    if (shortage === 'tight' && !isRefused) await this.#checkNoGain(short, before)
    await this.#relieve(lacking)
  }

  /** @returns the hosts that are short of room */
  #fillDisks(): readonly string[] {
    const { operator, shortage, ready, disks } = this.#parts
    const { newcomers, needed } = ready
    const all = [...this.#olds, ...newcomers]
    const little = tightBytes + resumingShare * disks.keptBytes
    const room = {
      tight: tightBytes,
      forced: little,
      unsure: little + 2 * disks.keptBytes * operator.dice.next(),
      above: -resumingShare * disks.keptBytes,
      shrinks: 10 * disks.keptBytes
    }
    const short = shortage === 'above' ? this.#olds : newcomers.length > 0 && operator.chance(0.6) ? newcomers : all
    if (short.length < all.length) disks.enlarge(without(all, short))
    disks.fillUp(short, room[shortage])
    if (shortage === 'tight' && needed !== undefined) disks.fillUp([needed], tightBytes - disks.movableBytes)
    operator.site.wait(announceMs)
    return short
  }

  /** Orders the move. After a refusal for room, it enlarges the disks and orders it again. @returns whether it was refused */
  async #begin(ignoresRoom: boolean): Promise<boolean> {
    const { operator, at, ready, disks, probe } = this.#parts
    const { site, ports } = operator
    if (ready.begin === undefined) return false
    const before = await this.#outline()
    ports.say(`at ${at}: carillon ${ready.text}${ignoresRoom ? ' --ignore-room' : ''}`)
    const refusal = await refusalOf(ready.begin(ignoresRoom))
    if (refusal === undefined) return false
    ports.say(`refused: ${refusal.message}`)
    if (refusal.code !== 'storage_full' || ignoresRoom) throw new DeadEnd(`${ready.text} is refused: ${refusal.message}`)
    site.wait(announceMs)
    // Floors keep growing during each wait, so they may fill another disk.
    while (disks.makeUpForFloors(resumingShare * disks.keptBytes)) site.wait(resumeMs)
    const { isWritable } = await probe.probe()
    const after = await this.#outline()
    if (after !== before) ports.check.report('I57', undefined, `${ready.text} was refused, but changed ${before} to ${after}`)
    if (!isWritable && this.#parts.shortage !== 'above')
      ports.check.report('I57', undefined, `${ready.text} was refused, but there is no longer any free space for writes`)
    // A refused plan stays staged, and its preview names the disks. Other refusals ask for larger disks in general.
    const { plan } = await site.admin(at, 'plan', {})
    const named = plan !== null && 'disks' in plan ? plan.disks?.filter(({ fits }) => !fits).map(({ host }) => host) : undefined
    disks.enlarge(named ?? site.running)
    site.wait(announceMs)
    const again = await refusalOf(plan === null ? ready.begin(false) : site.admin(at, 'plan.commit', {}))
    if (again !== undefined) throw new DeadEnd(`${ready.text} is still refused with larger disks: ${again.message}`)
    return true
  }

  /** Other files take the room of some disks as soon as the first has grown. */
  #shrinkOnceMoving(): void {
    const { operator, disks } = this.#parts
    const { cluster, running } = operator.site
    const bytesOf = (host: string): number => cluster.machine(host).disk.dataBytes
    const before = running.map(bytesOf)
    const grown = (): string[] => running.filter((host, index) => bytesOf(host) > before[index]! + tightBytes)
    // A weight may move nothing.
    if (!cluster.simulation.runUntil(() => grown().length > 0, 3 * noticeMs, 2)) return
    disks.fillUp(operator.chance(0.5) ? grown() : running, -disks.keptBytes * pick([0.1, 0.55], operator.dice))
  }

  /** Probes until the move is over and writes work, or health keeps naming a lack of room. @returns those reasons, if any */
  async #follow(): Promise<readonly HealthReason[]> {
    const { operator, at, ready } = this.#parts
    const { site, ports } = operator
    const way = new WayBack(site, ports.say)
    let shortPolls = 0
    return this.#probeUntil(
      `${ready.text} neither ends nor reports that it lacks disk space`,
      async ({ isWritable, reasons }) => {
        const lacking = reasons.filter(reason => hostsNamedBy(reason).length > 0)
        const { plan } = await insist(site, 'plan', () => site.admin(at, 'plan', { brief: true }))
        const obstacle =
          plan === null
            ? await way.obstacle()
            : { text: `the plan is ${plan.state}: ${plan.waits_for.join(', ')}`, isSettled: false }
        // Disks may exceed the high-water mark while data is moving. If one is still full when the move has finished, the operator
        // has to free it, because hints and repairs cannot be written to it.
        const isStuck = lacking.some(({ code }) => code !== 'no_room' || (obstacle?.isSettled ?? true))
        if (isStuck && ++shortPolls === pollsShort) return lacking
        return obstacle?.text ?? (isWritable && lacking.length === 0 ? [] : 'there is no free space for writes')
      }
    )
  }

  /** Takes any remedy that the reasons offer at first, and then enlarges the disks that they name. */
  async #relieve(first: readonly HealthReason[]): Promise<void> {
    const { operator, firstRemedy, ready, disks } = this.#parts
    for (let reasons = first, remedies = 0; reasons.length > 0; reasons = await this.#follow(), remedies++) {
      const details = reasons.map(({ detail }) => detail).join('; ')
      operator.ports.say(`health: ${details}`)
      if (remedies === remediesMax) throw new DeadEnd(`after ${remediesMax} remedies, ${details}`)
      const mayTakeBack = ready.takeBack !== undefined && reasons.some(({ code }) => code !== 'no_room')
      const offered: readonly Remedy[] = mayTakeBack ? firstRemedies : ['delete', 'enlarge']
      const remedy = remedies > 0 ? 'enlarge' : (firstRemedy ?? pick(offered, operator.dice))
      if (remedy === 'take back') await this.#takeBack()
      else if (remedy === 'delete') await this.#deleteBallast()
      else disks.enlarge(union(reasons.flatMap(hostsNamedBy), []))
      operator.site.wait(announceMs)
    }
  }

  /** Unless something else has filled the disks, writes have to work again without further help. Then the move starts over. */
  async #takeBack(): Promise<void> {
    const { operator, shortage, ready, disks } = this.#parts
    const { site, ports } = operator
    ports.say(`the operator takes back ${ready.text}`)
    await insist(site, `taking back ${ready.text}`, ready.takeBack!)
    // A host erases what it has fetched only once all owners have confirmed their copies, which a dead one cannot do.
    const hasDeadOwner = site.cluster.present.some(({ name }) => site.lost.has(name))
    const needsRoom = hasDeadOwner || shortage === 'shrinks' || shortage === 'above'
    await this.#probeUntil(`${ready.text} was taken back, but disk space is still lacking`, async ({ isWritable, reasons }) => {
      const lacking = reasons.filter(reason => hostsNamedBy(reason).length > 0 && !(needsRoom && reason.code === 'no_room'))
      return lacking[0]?.detail ?? (isWritable || needsRoom ? [] : 'writes are refused')
    })
    await operator.verifyKeys(`taking back ${ready.text}`, hasDeadOwner ? await this.#keysWithSpareReplica() : undefined)
    disks.enlarge(site.running)
    site.wait(announceMs)
    await insist(site, ready.text, () => ready.begin!(false))
  }

  /** The keys that still have a quorum while one owner is dead. The others are verified after the move. */
  async #keysWithSpareReplica(): Promise<Key[]> {
    const { operator, at } = this.#parts
    const { view, table } = await operator.site.describe(at)
    return [...operator.keys].filter(key => {
      const n = entryOf(table, bucketOf(key))?.properties.n ?? view.replicas
      return quorumOf(n) < n
    })
  }

  async #deleteBallast(): Promise<void> {
    const { operator } = this.#parts
    const names = Array.from({ length: ballastKeys }, (_, index) => `k${index}`)
    operator.ports.say('the operator deletes most of the ballast')
    for (const name of shuffled(names, operator.dice).slice(ballastKeys / 4)) await operator.writeKey(ballast, name, [])
  }

  /** @param judge gives the result, or else what is still wrong @throws {DeadEnd} */
  async #probeUntil(
    failure: string,
    judge: (probed: Probed) => Promise<readonly HealthReason[] | string>
  ): Promise<readonly HealthReason[]> {
    const { operator, probe } = this.#parts
    const { site } = operator
    for (const endMs = site.clock.now() + patienceMs; ; ) {
      const probed = await probe.probe()
      site.wait(pollMs)
      const verdict = await judge(probed)
      if (typeof verdict !== 'string') return verdict
      if (site.clock.now() >= endMs) throw new DeadEnd(`${failure} after ${patienceMs / 1000} s: ${verdict}`)
    }
  }

  /** A move that was not refused may give nothing to a host without room for one partition. */
  async #checkNoGain(short: readonly string[], before: ReadonlyMap<string, number>): Promise<void> {
    const { operator, move, ready } = this.#parts
    const after = await this.#holdings()
    const gainer = short.find(host => move === 'n' || (after.get(host) ?? 0) > (before.get(host) ?? 0))
    if (gainer !== undefined)
      operator.ports.check.report(
        'I57',
        undefined,
        `${ready.text} has begun, although ${gainer} has no free space for a partition`
      )
  }

  /** The number of partitions of each host, once the ring's present change is over. */
  async #holdings(): Promise<ReadonlyMap<string, number>> {
    const { view } = await this.#parts.operator.site.describe(this.#parts.at)
    const owners = view.owners.flatMap((own, partition) => (view.future[partition]?.length ? view.future[partition] : own))
    return new Map(view.hosts.map(({ name }, index) => [name, owners.filter(owner => owner === index).length]))
  }

  /** All that a move changes. */
  async #outline(): Promise<string> {
    const { view, table } = await this.#parts.operator.site.describe(this.#parts.at)
    const hosts = participantsOf(view).map(({ name, standing, weight, isRemoving }) => [name, standing, weight, isRemoving])
    return JSON.stringify([view.epoch, view.moving, hosts, entryOf(table, ballast)])
  }
}

const firstRemedies = Object.freeze(['take back', 'take back', 'delete', 'enlarge'] as const)

/** The hosts whose disks lack room, according to a reason. */
function hostsNamedBy(reason: HealthReason): readonly string[] {
  if (reason.code === 'no_room') return reason.full ?? []
  if (reason.code === 'join_lacks_room') return [reason.disk_of!]
  return reason.code === 'move_lacks_room' ? [reason.host!] : []
}
