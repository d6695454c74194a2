import type { Message, ThreadAddress } from '../../../bus/bus.ts'
import type { CausalContext } from '../../../model/causal-context.ts'
import { type Fault, fault, type FaultCode, isFault } from '../../../model/fault.ts'
import { groupBucket, type Key, keyInPartition } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { contextForClient } from '../../../model/versions/siblings.ts'
import { decodeSiblingsOrEmpty } from '../../../model/versions/siblings-codec.ts'
import { digestOfText } from '../../../model/text-digest.ts'
import { plainVersions } from '../../../model/versions/value-coding.ts'
import { wireOfAll, wireOfGroupsAndRanges, wireOfStoredLists } from '../../../model/wire-version.ts'
import type { Got, Refused, Written } from '../../coordinator/coordinator-protocol.ts'
import {
  coordinatorAddressOf,
  hostNamed,
  hostsOfAll,
  type HostView,
  isServing,
  ownersOf,
  type RingView
} from '../../ring/ring-view.ts'
import type { FeedPorts } from '../feed-ports.ts'
import { FeedReads } from '../feed-reads.ts'
import type { GroupOwner } from './group-owner.ts'
import type { GroupName } from './group-protocol.ts'
import { groupPartition as partition } from './group-quorum.ts'

/** Where a group continues. */
export interface GroupPlace {
  /** All changes before it are confirmed. It may also be `sinceFirst` or `sinceGap`. */
  readonly position: string
  /** Set while the group has no consumers: see `HandledChanges`. */
  readonly handled?: readonly string[] | undefined
  /** Whether consumers may have received changes after the position. */
  readonly mayRepeat: boolean
  /** The reset id, which rises with each reset. Among concurrent records the highest counts, so no host can undo a reset. */
  readonly generation: number
  /** Members that may hold changes of the writer. Missing if there are none, or if an earlier release wrote the record. */
  readonly members?: readonly string[] | undefined
  /** Those of the members that run in the writer's process, and so end with it. */
  readonly localMembers?: readonly string[] | undefined
  /** Keys whose latest change has to be delivered, wherever the position is. */
  readonly pending?: readonly PendingKey[] | undefined
  /** The number of failing keys, including those for which `pending` had no room. */
  readonly failingCount?: number | undefined
  /** Missing after a restore, and hosts up to wire 16 may drop it. The next consumer to start the group then sets it. */
  readonly owner?: GroupOwner | undefined
  /** The thread that serves the members. Default: the one that writes. */
  readonly writer?: ThreadAddress
}

/** A key that is failing, or that a member has handled too late. This is a stored format. */
export interface PendingKey {
  /** Without the bucket, one character per byte. */
  readonly key: string
  readonly failure?: Failure | undefined
  /** Fingerprint of a change of the key that an operator has skipped. */
  readonly skipped?: string | undefined
}

/** The failed attempts at a key since a change of it was last confirmed. Times count from 1970. This is a stored format. */
export interface Failure {
  /** That of the change that failed last, and the attempts at it. It is '' if the host did not know the change. */
  readonly fingerprint: string
  readonly attempts: number
  /** Earlier changes of the key that had failed, and were replaced by a newer one. */
  readonly replaced: number
  readonly firstMs: number
  readonly lastMs: number
}

/** What the store keeps of a group, as JSON. This is a stored format. */
export interface GroupRecord extends GroupName, GroupPlace {
  readonly dc: string
  readonly writer: ThreadAddress
  readonly savedMs: number
}

export interface FoundGroup {
  readonly record: GroupRecord | undefined
  /** Records that other hosts have written at the same time. */
  readonly rivals: readonly GroupRecord[]
  readonly seen: CausalContext
}

/** The position of a group whose place is not known. It gets a gap. */
export const sinceGap = 'gap'

const recordsBegin = `${groupBucket}\0` as Key
/** Only a quorum of the owners can say that a group does not exist. */
const options = Object.freeze({ level: 'quorum', sloppy: false })
const timeoutMs = 2_000
/** Why the store of one host may refuse a write that another would take. */
const storeTroubles: readonly FaultCode[] = ['overloaded', 'storage_full', 'storage_failed']

/** A text that differs for all groups of a datacenter. It begins with the bucket and NUL, and orders listings. */
export function groupIdOf({ bucket, prefix, group }: GroupName): string {
  return `${bucket}\0${group}\0${prefix}`
}

/** Earlier hosts would refuse the records, or put them into backups. */
export function keepsGroups(view: RingView): boolean {
  return wireOfAll(hostsOfAll(view)) >= wireOfGroupsAndRanges
}

/** Earlier hosts would drop the pending keys of a record, so a position must not pass those keys until then. */
export function keepsPendingKeys(view: RingView): boolean {
  return wireOfAll(hostsOfAll(view)) >= wireOfStoredLists
}

/** The record, with what its rivals add. Their writers may have served members, too, and have keys to deliver again. */
export function mergedRecord({ record, rivals }: FoundGroup): GroupRecord | undefined {
  if (record === undefined || rivals.length === 0) return record
  const all = [...rivals, record]
  const members = [...new Set(all.flatMap(each => each.members ?? []))]
  const pending = all.flatMap(each => (each.generation === record.generation ? (each.pending ?? []) : []))
  return {
    ...record,
    mayRepeat: all.some(each => each.mayRepeat),
    handled: undefined,
    members: members.length === 0 ? undefined : members,
    pending: [...new Map(pending.map(each => [each.key, each])).values()]
  }
}

/** Reads and writes the records of groups. Each call ends in time, with its result or a fault. */
export class GroupRecords {
  readonly #ports: FeedPorts
  readonly #host: string
  readonly thread: ThreadAddress

  constructor(ports: FeedPorts, host: string, thread: ThreadAddress) {
    this.#ports = ports
    this.#host = host
    this.thread = thread
  }

  get dc(): string {
    return this.#ports.view().hosts[0]?.dc ?? ''
  }

  read(name: GroupName, done: (found: FoundGroup | Fault) => void): void {
    this.#ask<Got>(name, { kind: 'get' }, got => done(isFault(got) ? got : foundIn(got.siblings)))
  }

  /** @param seen from the read on which this write is based */
  write(name: GroupName, place: GroupPlace, seen: CausalContext, done: (why: Fault | undefined) => void): void {
    const { bucket, prefix, group } = name
    const savedMs = Math.floor(this.#ports.wallMs())
    const record: GroupRecord = { bucket, prefix, group, dc: this.dc, writer: this.thread, savedMs, ...place }
    const value = Buffer.from(JSON.stringify(record))
    const put = { kind: 'put', value, contentType: 'application/json', context: seen, mode: 'put', ifMatch: '', ttlSeconds: 0 }
    this.#ask<Written>(name, put, written => done(isFault(written) ? written : undefined))
  }

  remove(name: GroupName, seen: CausalContext, done: (why: Fault | undefined) => void): void {
    const request = { kind: 'delete', context: seen, ifMatch: '' }
    this.#ask<Written>(name, request, written => done(isFault(written) ? written : undefined))
  }

  /** Whether the record's datacenter was removed. */
  isOrphan({ dc }: GroupRecord): boolean {
    return this.#ports.view().gone?.includes(dc) === true
  }

  removeOrphans([first, ...rest]: readonly GroupRecord[], done: (why: Fault | undefined) => void): void {
    if (first === undefined) return done(undefined)
    const next = (written: Written | Fault): void => (isFault(written) ? done(written) : this.removeOrphans(rest, done))
    const remove = (got: Got | Fault): void => {
      if (isFault(got)) return done(got)
      const request = { kind: 'delete', context: foundIn(got.siblings).seen, ifMatch: '' }
      this.#ask<Written>(first, request, next, first.dc)
    }
    this.#ask<Got>(first, { kind: 'get' }, remove, first.dc)
  }

  /** The groups of all datacenters. */
  list(done: (records: readonly GroupRecord[] | Fault) => void): void {
    const reads = new FeedReads(recordsBegin, this.#ports)
    const found: GroupRecord[] = []
    let isComplete = false
    const readAfter = (after: Key | undefined): void =>
      reads.page({ partition, after }, ({ records, next }) => {
        found.push(...[...records.values()].flatMap(siblings => foundIn(siblings).record ?? []))
        if (next?.partition === partition) return readAfter(next.after)
        isComplete = true
        done(found)
      })
    readAfter(undefined)
    this.#ports.after(timeoutMs, () => {
      reads.end()
      if (!isComplete) done(unavailable('timeout'))
    })
  }

  /** @returns why no group may be added to these; undefined if one may */
  excess(records: readonly GroupRecord[]): Fault | undefined {
    const size = records.filter(({ dc }) => dc === this.dc).length
    if (size < limits.groupsMax) return undefined
    const detail = `there are ${size} consumer groups, which is the limit: remove unused ones with carillon groups remove`
    return fault('overloaded', detail, { limit: limits.groupsMax, size })
  }

  #ask<R extends Got | Written>(name: GroupName, request: Message, done: (reply: R | Fault) => void, dc = this.dc): void {
    const view = this.#ports.view()
    const host = hostNamed(view, this.#host)
    if (host === undefined) return done(unavailable('this host is not in the ring'))
    const digest = digestOfText(`${dc}\0${groupIdOf(name)}`).slice(0, 32)
    const key = keyInPartition(`${recordsBegin}${digest}.`, partition, view.partitions)
    const message = { key, options, hops: 0, timeoutMs, ...request }
    const askAt = (to: HostView): void =>
      this.#ports.ask<R | Refused>(coordinatorAddressOf(to, partition), message, timeoutMs, reply => {
        if (reply?.kind !== 'refused') return done(reply ?? unavailable('timeout'))
        const { code, outcome } = reply.fault
        const other = to === host && outcome === 'refused' && storeTroubles.includes(code) ? this.#otherOwner() : undefined
        if (other === undefined) done(unavailable(code))
        else askAt(other)
      })
    askAt(host)
  }

  /** The last one, since a host that is no owner has passed its request to the first. */
  #otherOwner(): HostView | undefined {
    const owners = ownersOf(this.#ports.view(), partition, this.#ports.replicaCountsOf(groupBucket)[0]!)
    return owners.findLast(owner => owner.name !== this.#host && isServing(owner))
  }
}

/** Concurrent positions of one reset id are all safe, since each host stores only what its own consumers confirmed. */
function foundIn(bytes: Uint8Array): FoundGroup {
  const siblings = decodeSiblingsOrEmpty(bytes)
  const [record, ...rivals] = plainVersions(siblings.versions)
    .filter(({ tombstone }) => !tombstone)
    .map(({ value }) => JSON.parse(Buffer.from(value).toString()) as GroupRecord)
    .sort((one, other) => other.generation - one.generation || other.savedMs - one.savedMs)
  return { record, rivals, seen: contextForClient(siblings) }
}

function unavailable(why: string): Fault {
  return fault('unavailable', `the positions of groups cannot be read or stored (${why}): try again, or run carillon doctor`)
}
