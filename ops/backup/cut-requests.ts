import type { GroupName } from '../../actors/feed/groups/group-protocol.ts'
import { damagedParcel, decodeParcel } from '../../actors/vnode/moves/parcel.ts'
import { errorOf, StoreError } from '../../api/requests/errors.ts'
import type { UserTable } from '../../model/access/user-table.ts'
import { fault } from '../../model/fault.ts'
import { type Key, keyBase64Of } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import type { KnownRange } from '../../model/repair/known-ranges.ts'
import type { JobBucketNamed, JobsRepaired } from '../jobs/job-words.ts'
import type { LateChanges } from '../late-changes.ts'
import { shaped } from '../reply-shape.ts'
import type { UsersRestored } from '../users/users.ts'
import { WorkFailure } from '../work-failure.ts'
import type { CutBegun, PartitionOpened } from './backup.ts'
import type { Manifest } from './manifest.ts'
import type { PartRecord } from './part-records.ts'
import { type PiecePlace, receiveRecord, sendRecord, type SentRecord } from './record-pieces.ts'
import {
  type CutHistory,
  doubtsEverywhere,
  type RestoredRecord,
  type RestoreOutcome,
  type RestoreRefusal,
  type RestoreTerms
} from './restore-outcome.ts'
import { keyRequestMs } from './restore-step.ts'

const requestMs = 30_000

export interface PageRead {
  readonly pairs: readonly PartRecord[]
  /** Indexes of the `known` ranges that have not changed. Their records are not in `pairs`. */
  readonly same: readonly number[]
  readonly next: Key | undefined
  readonly corrupt: readonly string[]
  readonly oversized: readonly Key[]
}

interface PageReply {
  /** The records are in one of these two. Hosts of 0.6.0 or older send no frame. */
  readonly pairs: readonly SentRecord[]
  readonly frame?: Uint8Array
  readonly same?: readonly number[]
  readonly next: string | null
  readonly corrupt: readonly string[]
  readonly oversized: readonly string[]
}

export interface PageWanted {
  readonly partition: number
  readonly epoch: string
  readonly after: Key | undefined
  readonly from: readonly string[]
  readonly hints: readonly (readonly [string, number])[]
  readonly owing: readonly string[]
  readonly bucket: string | undefined
  /** Records to read at each source. Hosts of 0.4.0 or older ignore this and `known`. */
  readonly pairsMax: number
  readonly known?: readonly KnownRange[]
  /** Whether records that exceed a message are read too. If not, or at a host of 0.4.0 or older, they are `oversized`. */
  readonly pieces?: boolean
}

/** Repeats a request while its errors may be temporary, up to a limit. */
export type Retried = <T>(ask: () => Promise<T>) => Promise<T>

/** Gets the reply of each host that is asked, also if the request goes on without it. */
export type OnSent = (reply: Promise<unknown>) => void

/** A cluster that accepts admin requests. @returns the JSON of the reply */
export interface Administered {
  admin(name: string, request: Readonly<Record<string, unknown>>, timeoutMs: number, onSent?: OnSent): Promise<unknown>
}

/** The admin requests that backup and restore use. All reject with a `StoreError`. */
export class CutRequests {
  readonly #cluster: Administered
  readonly #late: LateChanges | undefined

  constructor(cluster: Administered, late?: LateChanges) {
    this.#cluster = cluster
    this.#late = late
  }

  /** The same requests, which tell `late` of each change that may still be carried out. */
  followedBy(late: LateChanges): CutRequests {
    return new CutRequests(this.#cluster, late)
  }

  #change(name: string, request: Readonly<Record<string, unknown>>): Promise<unknown> {
    const late = request['dry'] === true ? undefined : this.#late
    const follow: OnSent = reply => late?.follow(reply, requestMs, limits.adminStepMsMax)
    const reply = this.#cluster.admin(name, request, requestMs, follow)
    follow(reply)
    return reply
  }

  async begin(): Promise<CutBegun> {
    return shaped(await this.#cluster.admin('backup-begin', {}, requestMs), 'unread_max', 'backup-begin')
  }

  /**
   * Tells the hosts that a good cut is complete.
   * @param ageMs time since the cut began
   * @throws {WorkFailure} the host runs a release that does not record backups
   */
  async end(ageMs: number): Promise<void> {
    const request = { age_ms: Math.max(0, Math.round(ageMs)) }
    const reply = await this.#cluster.admin('backup-end', request, requestMs).catch(unlessUnknown)
    if (reply === undefined) throw new WorkFailure('a host runs a release that does not record backups: upgrade it')
  }

  async open(partition: number): Promise<PartitionOpened> {
    return shaped(await this.#cluster.admin('backup-open', { partition }, requestMs), 'owners', 'backup-open')
  }

  async page(wanted: PageWanted): Promise<PageRead> {
    const { after, known = [], pairsMax, bucket, ...rest } = wanted
    const request = {
      ...rest,
      ...(after === undefined ? {} : { after: keyBase64Of(after) }),
      known: known.map(([last, root]) => [keyBase64Of(last), root]),
      pairs_max: pairsMax,
      frame: true,
      ...(bucket === undefined ? {} : { bucket })
    }
    const reply = shaped<PageReply>(await this.#cluster.admin('backup-page', request, requestMs), 'pairs', 'backup-page')
    if (wanted.owing.length > 0 && !('owing' in reply))
      throw errorOf(
        fault(
          'unavailable',
          'a host runs a release that cannot back up writes still waiting to replicate from other datacenters: upgrade that host'
        )
      )
    const framed = reply.frame === undefined ? [] : decodeParcel(reply.frame)
    if (framed === undefined) throw errorOf(damagedParcel)
    const pairs = framed.map(({ key, siblings }): PartRecord => ({ key, record: siblings }))
    for (let at = 0; at < reply.pairs.length; at += 2) {
      const record = await receiveRecord(reply.pairs[at + 1]!, place => this.#takePiece(place))
      pairs.push({ key: keyOf(reply.pairs[at] as string), record })
    }
    const { corrupt, oversized, next, same = [] } = reply
    return { pairs, same, next: next === null ? undefined : keyOf(next), corrupt, oversized: oversized.map(keyOf) }
  }

  async #takePiece(place: PiecePlace): Promise<Uint8Array> {
    const reply = await this.#cluster.admin('backup-piece', { place }, requestMs).catch(withoutPieces)
    return Buffer.from(shaped<{ piece: string }>(reply, 'piece', 'backup-piece').piece, 'base64')
  }

  async #keepPiece(bytes: Uint8Array): Promise<PiecePlace> {
    const piece = Buffer.from(bytes).toString('base64')
    const reply = await this.#cluster.admin('restore-piece', { piece }, requestMs).catch(withoutPieces)
    return shaped<{ place: PiecePlace }>(reply, 'place', 'restore-piece').place
  }

  /** A host of an earlier release has none. */
  async groups(after = ''): Promise<readonly GroupName[]> {
    const reply = await this.#cluster.admin('backup-groups', { after }, requestMs).catch(unlessUnknown)
    if (reply === undefined) return []
    const { groups, next } = shaped<{ groups: GroupName[]; next: string | null }>(reply, 'groups', 'backup-groups')
    return next === null ? groups : [...groups, ...(await this.groups(next))]
  }

  async restoreGroup({ bucket, prefix, group }: GroupName): Promise<void> {
    await this.#change('restore-group', { bucket, prefix, group })
  }

  /** A host of an earlier release has none. */
  async jobBuckets(): Promise<readonly JobBucketNamed[]> {
    const reply = await this.#cluster.admin('job-buckets', {}, requestMs).catch(unlessUnknown)
    return reply === undefined ? [] : shaped<{ buckets: JobBucketNamed[] }>(reply, 'buckets', 'job-buckets').buckets
  }

  async repairJobs(bucket: string, cursor: string): Promise<JobsRepaired & { readonly cursor: string | null }> {
    return shaped(await this.#cluster.admin('jobs-repair', { bucket, cursor }, requestMs), 'pointers', 'jobs-repair')
  }

  /** @returns undefined if the host runs a release that does not back up users */
  async users(): Promise<UserTable | undefined> {
    const rows: [string, UserTable[string]][] = []
    for (let after = ''; ; ) {
      const reply = await this.#cluster.admin('backup-users', { after }, requestMs).catch(unlessUnknown)
      if (reply === undefined) return undefined
      const { users } = shaped<{ users: UserTable }>(reply, 'users', 'backup-users')
      const last = Object.keys(users).sort().at(-1)
      if (last === undefined) return Object.fromEntries(rows)
      rows.push(...Object.entries(users))
      after = last
    }
  }

  /** @param id id of the cluster that was backed up @throws {WorkFailure} the host runs a release that does not restore users */
  async restoreUsers(id: string, users: UserTable, isDry: boolean): Promise<UsersRestored> {
    const all: UsersRestored = { restored: [], known: [], taken: [], unneeded: [] }
    for (const rows = Object.entries(users); rows.length > 0; ) {
      const request = { id, users: Object.fromEntries(rows.splice(0, limits.backupUsersMax)), dry: isDry }
      const reply = await this.#change('restore-users', request).catch(unlessUnknown)
      if (reply === undefined)
        throw new WorkFailure(
          'the backup has users, but a host runs a release that cannot restore them: upgrade it, or pass --no-users'
        )
      const outcomes = shaped<UsersRestored>(reply, 'restored', 'restore-users')
      for (const outcome of Object.keys(all) as (keyof UsersRestored)[]) all[outcome].push(...outcomes[outcome])
    }
    return all
  }

  /** @param properties null resets one */
  async bucketSet(bucket: string, properties: object): Promise<void> {
    await this.#change('bucket-set', { bucket, properties })
  }

  async bucketReset(bucket: string): Promise<void> {
    await this.#change('bucket-remove', { bucket })
  }

  async bucketDrop(bucket: string): Promise<void> {
    for (let cursor: string | null = ''; cursor !== null; ) {
      const reply: unknown = await this.#cluster.admin('bucket-drop', { bucket, cursor }, requestMs)
      cursor = shaped<{ cursor: string | null }>(reply, 'deleted', 'bucket-drop').cursor
    }
  }

  /**
   * Records that the cluster holds all records of the cut, or of one bucket. Without that, a later restore only knows less.
   * @returns whether enough hosts have kept the receipt
   */
  async leaveReceipt(cut: Manifest, bucket?: string): Promise<boolean> {
    try {
      const reply = await this.#cluster.admin('backup-receipt', { cut: nameOf(cut), bucket }, requestMs)
      return shaped<{ kept: boolean }>(reply, 'kept', 'backup-receipt').kept
    } catch (error) {
      if (error instanceof StoreError) return false
      throw error
    }
  }

  /** Empty if the host runs an earlier release. */
  async history(cut: Manifest): Promise<CutHistory> {
    const request = { cut: nameOf(cut), began_ms: Date.parse(cut.began), buckets: Object.keys(cut.buckets) }
    const reply = await this.#cluster.admin('restore-history', request, requestMs).catch(unlessUnknown)
    return reply === undefined ? { held: [], removed: [], in_use: [] } : shaped(reply, 'held', 'restore-history')
  }

  async openRestore(id: string, from: number, count: number, bucket?: string): Promise<void> {
    await this.#change('restore-open', { id, from, count, bucket })
  }

  /** @param id undefined ends all restores @returns hosts that could not be reached */
  async closeRestore(id: string | undefined, from: number, count: number): Promise<readonly string[]> {
    const reply = await this.#change('restore-close', { from, count, ...(id === undefined ? { all: true } : { id }) })
    return shaped<{ unreached: string[] }>(reply, 'unreached', 'restore-close').unreached
  }

  /** Outcomes are in the order of the pairs. */
  async restore(pairs: readonly PartRecord[], terms: RestoreTerms): Promise<readonly RestoredRecord[]> {
    const { isDry, asNew, isForeign, buckets, forms, held, endedMs } = terms
    const sent: SentRecord[] = []
    for (const { key, record } of pairs) sent.push(keyBase64Of(key), await sendRecord(record, piece => this.#keepPiece(piece)))
    const request = {
      pairs: sent,
      dry: isDry,
      as_new: asNew,
      foreign: isForeign,
      buckets,
      forms,
      held,
      ...doubtsEverywhere,
      ended_ms: endedMs
    }
    const name = terms.isMirror ? 'restore-mirror' : 'restore-records'
    const answer = await this.#change(name, request).catch(unlessUnknown)
    if (answer === undefined)
      throw new WorkFailure(`a host runs a release that does not support ${name}: upgrade all hosts first`)
    const reply = shaped<{ outcomes: (RestoreOutcome | [RestoreOutcome, string, boolean, RestoreRefusal?])[] }>(
      answer,
      'outcomes',
      name
    )
    if (reply.outcomes.length !== pairs.length)
      throw new WorkFailure(
        'the cluster returned the wrong number of outcomes for restore-records: check that it runs a compatible version'
      )
    return reply.outcomes.map(each => {
      const [outcome, why, mayRetry, refusal] = Array.isArray(each) ? each : [each, '', false]
      if (refusal?.outcome === 'indeterminate') this.#late?.expect(keyRequestMs)
      return { outcome, why, mayRetry, ...(refusal && { refusal }) }
    })
  }
}

/** The name of a cut in its receipts. */
function nameOf({ id, cluster_id }: Manifest): string {
  return `${id}-${cluster_id}`
}

/** Ignores the error of a host that does not know the request. */
function unlessUnknown(error: unknown): undefined {
  if (error instanceof StoreError && error.code === 'not_found') return undefined
  throw error
}

/** Explains the error of a host that knows no pieces. Another host may answer the next attempt. */
function withoutPieces(error: unknown): never {
  unlessUnknown(error)
  throw errorOf(
    fault(
      'unavailable',
      `hosts that run 0.4.0 or older cannot transfer records larger than ${limits.backupRecordBytesMax} bytes: upgrade them`
    )
  )
}

function keyOf(text: string): Key {
  return Buffer.from(text, 'base64').toString('latin1') as Key
}
