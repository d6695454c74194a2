import type { RingKeeperReply } from '../../actors/membership/ring-keeper-protocol.ts'
import { propertiesOf, type ServedProperties } from '../../actors/ring/bucket-table.ts'
import { ownersOfAll } from '../../actors/ring/floor-owners.ts'
import { type ReplicaSet, RingIndex } from '../../actors/ring/ring-index.ts'
import type { HostView, RingView } from '../../actors/ring/ring-view.ts'
import type { Offer, Replicate, VnodeMessage, VnodeReply } from '../../actors/vnode/vnode-protocol.ts'
import { errorOf, type StoreError } from '../../api/requests/errors.ts'
import type { WithoutReplyTo } from '../../api/requests/store-core.ts'
import { covers as isSeen } from '../../model/causal-context.ts'
import { fault } from '../../model/fault.ts'
import { type Floor, type FloorAnswer, withoutPurged } from '../../model/deletes/floor.ts'
import { bucketOf, type Key, partitionOf, positionOf } from '../../model/key.ts'
import { quorumOf } from '../../model/quorum.ts'
import { owedTagOf } from '../../model/repair/owed.ts'
import { emptySiblings, hasVersion, merge, mergeBy, type Sibling, type Siblings } from '../../model/versions/siblings.ts'
import { decodeSiblingsOrEmpty, encodeSiblings } from '../../model/versions/siblings-codec.ts'
import { covers, emptyVector, join } from '../../model/versions/version-vector.ts'
import { wireOfAll, wireOfRecovery } from '../../model/wire-version.ts'
import { tryVnode } from './backup.ts'
import type { StepCore } from './restore-step.ts'

type Replies = readonly (VnodeReply | undefined)[]

export const askMs = 10_000

const purgedInOtherDatacenter = fault(
  'unavailable',
  'this datacenter still has a value that was deleted in another: make sure that all hosts are up, wait for repair to remove the value, and run the restore again'
)

/** The owners of one key, as a restore reads and writes them. Methods reject with a `StoreError` if too few answer. */
export class KeyOwners {
  readonly key: Key
  readonly properties: ServedProperties
  readonly #core: StepCore
  readonly #view: RingView
  readonly #partition: number
  readonly #set: ReplicaSet
  readonly #hosts: readonly HostView[]
  readonly #ahead: readonly HostView[]
  /** What each of the hosts held at the last `read`. */
  #answers: readonly (FloorAnswer | undefined)[] = []
  /** The same for the hosts in `#ahead`. */
  #answersAhead: readonly FloorAnswer[] = []

  /** @param ahead the result of `ownersAhead` */
  constructor(core: StepCore, { view, table, defaults }: RingKeeperReply, key: Key, ahead: readonly HostView[]) {
    this.#ahead = ahead
    this.#core = core
    this.#view = view
    this.key = key
    this.#partition = partitionOf(positionOf(key), view.partitions)
    this.properties = propertiesOf(table, bucketOf(key), defaults)
    this.#set = new RingIndex(view, '').replicasOf(this.#partition, this.properties)
    this.#hosts = this.#set.replicas.map(({ host }) => host)
  }

  /** The merged knowledge of all owners in this datacenter that answer. */
  async read(): Promise<Siblings> {
    const message = { kind: 'read', key: this.key } as const
    const [replies, repliesAhead] = await Promise.all([this.#ask(this.#hosts, message), this.#ask(this.#ahead, message)])
    if (!isQuorum(this.#set, slot => replies[slot]?.kind === 'record')) throw tooFew(this.#hosts, replies)
    this.#answers = replies.map(answerOf)
    this.#answersAhead = repliesAhead.flatMap(reply => answerOf(reply) ?? [])
    if (this.#answersAhead.length < this.#ahead.length) throw tooFew(this.#ahead, repliesAhead)
    const answers = this.#answers.filter(answer => answer !== undefined)
    const merged = answers.reduce((all, { siblings }) => mergeBy(this.properties.resolver, all, siblings), emptySiblings)
    const known = withoutPurged(merged, answers)
    // Such a value would count as restored, and then be dropped.
    const lasting = withoutPurged(known, [...answers, ...this.#answersAhead])
    if (known.versions.some(version => !version.tombstone && !hasVersion(lasting, version)))
      throw errorOf(purgedInOtherDatacenter)
    return known
  }

  /** The versions that the floor of some owner would refuse, according to the last `read`. */
  refused({ versions }: Siblings): readonly Sibling[] {
    return versions.filter(({ vnode, counter }) =>
      [...this.#answers, ...this.#answersAhead].some(
        answer =>
          answer?.floor !== undefined && covers(answer.floor, vnode, counter) && !isSeen(answer.siblings.context, vnode, counter)
      )
    )
  }

  /** Merges a record into those of the owners, except where the last `read` has shown that it adds nothing. */
  async store(record: Siblings): Promise<void> {
    const lacking = this.#hosts.filter((_, slot) => {
      const theirs = this.#answers[slot]?.siblings
      return theirs === undefined || merge(theirs, record) !== theirs
    })
    const replies = await this.#replicate(lacking, record, undefined)
    const missed = lacking.filter((_, at) => replies[at]?.kind !== 'stored')
    if (!isQuorum(this.#set, slot => !missed.includes(this.#hosts[slot]!))) throw tooFew(lacking, replies)
  }

  /**
   * Asks the owners in all datacenters whether a purged tombstone may have covered one of the versions.
   * @returns the floor for `storePast`; undefined if one may have
   */
  async floorUnlessPurged(versions: readonly Sibling[]): Promise<Floor | undefined> {
    const hosts = this.#everywhere()
    if (wireOfAll(hosts) < wireOfRecovery) return undefined
    const replies = await this.#ask(hosts, { kind: 'read-purges', key: this.key })
    const known = replies.filter(reply => reply?.kind === 'purges')
    if (known.some(({ purged }) => versions.some(({ vnode, counter }) => covers(purged, vnode, counter)))) return undefined
    if (known.length < hosts.length) throw tooFew(hosts, replies)
    return known.map(({ floor }) => floor).reduce(join, emptyVector)
  }

  /** Whether tombstones of the key's bucket may have been purged in its partition. Call it after `read`. */
  async hasPurged(): Promise<boolean> {
    if (wireOfAll(this.#hosts) < wireOfRecovery) return this.#answers.some(answer => (answer?.floor?.length ?? 0) > 0)
    const hosts = [...this.#hosts, ...this.#ahead]
    const replies = await this.#ask(hosts, { kind: 'read-purges', key: this.key })
    const hasAnswered = (slot: number): boolean => replies[slot]?.kind === 'purges'
    if (!isQuorum(this.#set, hasAnswered) || !this.#ahead.every((_, at) => hasAnswered(this.#hosts.length + at)))
      throw tooFew(hosts, replies)
    return replies.some(reply => reply?.kind === 'purges' && reply.purged.length > 0)
  }

  /**
   * Stores a record although floors cover it, as an exchange does with one that a replica has lost. All owners must take it: one
   * with a higher floor would make the others drop it.
   */
  async storePast(floor: Floor, record: Siblings): Promise<void> {
    const hosts = this.#everywhere()
    const replies = await this.#replicate(hosts, record, floor)
    if (replies.some(reply => reply?.kind !== 'stored')) throw tooFew(hosts, replies)
  }

  /** Leaves out hosts that never come back. */
  #everywhere(): readonly HostView[] {
    const all = [...this.#hosts, ...ownersOfAll(this.#view, this.#partition, this.properties.n)]
    return [...new Map(all.map(host => [host.uid, host])).values()].filter(host => !host.isReplaced && !host.isRemoving)
  }

  async #replicate(hosts: readonly HostView[], record: Siblings, floor: Floor | undefined): Promise<Replies> {
    const [key, siblings, { resolver }] = [this.key, encodeSiblings(record), this.properties]
    const message = { kind: 'replicate', key, siblings, resolver, durability: 'flushed', floor, isBulk: true } as const
    // With a floor, the hosts include the owners in all datacenters.
    const replies = await (floor === undefined
      ? storeOwing(this.#core, this.#view, hosts, this.#partition, message, askMs)
      : this.#ask(hosts, message))
    if (replies.some(reply => reply?.kind === 'obsolete' || (reply?.kind === 'stored' && reply.purged !== undefined)))
      throw errorOf(fault('unavailable', 'an owner purged tombstones in the meantime: try again'))
    return replies
  }

  #ask(hosts: readonly HostView[], message: WithoutReplyTo<VnodeMessage>): Promise<Replies> {
    return Promise.all(hosts.map(host => tryVnode(this.#core, host, this.#partition, message, askMs)))
  }
}

function answerOf(reply: VnodeReply | undefined): FloorAnswer | undefined {
  return reply?.kind === 'record' ? { siblings: decodeSiblingsOrEmpty(reply.siblings), floor: reply.floor } : undefined
}

/**
 * Sends restored records to owners. If there are other datacenters, one owner stores them first, and notes them as owed. So they
 * are counted and delivered once, and an interrupted restore leaves no record without a note.
 */
export async function storeOwing(
  core: StepCore,
  { others = [] }: RingView,
  hosts: readonly HostView[],
  partition: number,
  message: WithoutReplyTo<Offer | Replicate>,
  timeoutMs: number
): Promise<Replies> {
  const owes = others.map(({ dc }) => owedTagOf(dc))
  const replies: (VnodeReply | undefined)[] = []
  for (const host of owes.length === 0 ? [] : hosts) {
    const reply = await tryVnode(core, host, partition, { ...message, owes }, timeoutMs)
    replies.push(reply)
    if (reply?.kind === 'stored' || reply?.kind === 'offer-taken') break
  }
  const rest = hosts.slice(replies.length).map(host => tryVnode(core, host, partition, message, timeoutMs))
  return [...replies, ...(await Promise.all(rest))]
}

/** Whether there is a majority of each list of owners that is in use. */
export function isQuorum({ replicas, present, groups }: ReplicaSet, has: (slot: number) => boolean): boolean {
  const lists = [[...replicas.keys()].slice(0, present), ...groups.map(({ slots }) => slots)]
  return lists.every(slots => slots.filter(has).length >= quorumOf(slots.length))
}

export function tooFew(owners: readonly HostView[], replies: Replies, prefix = ''): StoreError {
  const silent = owners.filter((_, at) => replies[at] === undefined || replies[at].kind === 'failed')
  const failure = replies.find(reply => reply?.kind === 'failed')
  const reason = failure === undefined ? '' : `: ${failure.fault.detail}`
  const names = silent.map(({ name }) => name).join(', ')
  const count = `${owners.length - silent.length} of ${owners.length}`
  return errorOf(fault('unavailable', `${prefix}${count} owners accepted the request, but ${names} did not${reason}`))
}
