import type { DeleteRequest, PutRequest, StoreReply } from '../../actors/coordinator/coordinator-protocol.ts'
import type { BucketProperties } from '../../model/bucket-properties.ts'
import { nextExpiryOf } from '../../model/deletes/erasure.ts'
import { type Key, keyText } from '../../model/key.ts'
import { holdsLog } from '../../model/mergeable/entry.ts'
import { shownVersions } from '../../model/mergeable/folded.ts'
import type { Sibling, Siblings } from '../../model/versions/siblings.ts'
import { decodeSiblingsOrEmpty } from '../../model/versions/siblings-codec.ts'
import { plainPut } from '../clients/plain-put.ts'
import type { StoreWrite } from '../cluster/simulated-cluster.ts'
import type { SeenMessage } from '../cluster/watched-system.ts'
import { CallHistory, type ValueRules, type Write } from './call-history.ts'
import { oneOf } from './dense-scenario.ts'
import { type DenseCall, type DenseSubject, type DenseWorld, lastingMs, mayKeepTombstones } from './dense-subject.ts'
import { recordText } from './dense-trace.ts'
import { PrefixClears } from './prefix-clears.ts'
import { ReplicaProof } from './replica-proof.ts'

/** What plain, last-write-wins and mergeable keys have in common: gets, expiry, clears, and the checks of reads and disks. */
export abstract class UnvotedKeys implements DenseSubject, ValueRules {
  abstract readonly properties: Partial<BucketProperties>
  protected readonly world: DenseWorld
  protected readonly history: CallHistory
  readonly #clears: PrefixClears
  readonly #proof: ReplicaProof
  /** The times to live from which each write draws; 0: none. */
  readonly #ttlsMs: readonly number[]
  /** How far a host's clock may be off, and the millisecond to which hosts round. */
  readonly #slackMs: number

  constructor(world: DenseWorld) {
    const { dice, scenario } = world
    this.world = world
    this.#clears = new PrefixClears(world)
    this.history = new CallHistory(world, this.#clears, this)
    this.#proof = new ReplicaProof(world, (key, version, record) => this.replaced(key, version, record))
    const briefMs = oneOf(dice, [15, 40, 100])
    this.#ttlsMs = oneOf(dice, [[0], [0], [0, briefMs], [briefMs, briefMs, lastingMs], [briefMs, 3 * briefMs]])
    this.#slackMs = scenario.faults.reduce((sum, fault) => sum + (fault.kind === 'skew' ? Math.abs(fault.offsetMs) : 0), 1)
  }

  abstract call(client: string, key: Key): DenseCall
  abstract mayHaveEnded(value: Write, writes: readonly Write[]): boolean
  abstract mayReturn(value: Write, remover: Write | undefined, writes: readonly Write[]): boolean
  /** The ids of the writes that these values show. */
  protected abstract idsIn(key: Key, values: readonly string[]): number[]
  /** Hears of a version that a write has replaced for the first time, on any disk. */
  protected abstract replaced(key: Key, version: Sibling, record: Siblings): void

  begin(): void {
    this.#clears.begin()
  }

  get isBusy(): boolean {
    return this.#clears.isBusy
  }

  wrote(write: StoreWrite): void {
    this.#proof.wrote(write)
  }

  noted(write: StoreWrite): void {
    this.#proof.wrote(write)
  }

  saw(seen: SeenMessage): void {
    this.#proof.saw(seen)
  }

  leftoverIn(siblings: Siblings): string | undefined {
    const { versions } = siblings
    if (nextExpiryOf(siblings) < this.world.cluster.clock.wallMs() + lastingMs / 2) return 'a value that has expired'
    // The ids of operations stay for minutes.
    const mayStay = versions.some(version => !version.tombstone || holdsLog(version)) || mayKeepTombstones(this.world)
    return mayStay ? undefined : 'its tombstones'
  }

  check(key: Key, values: readonly string[], readMs: number): void {
    this.#proof.check(key)
    this.history.checkFinal(key, this.idsIn(key, values), readMs)
  }

  /** The calls of a run, each as often as its weight says. Keys have to end in some way, or nothing would be purged. */
  protected drawMix<Name extends string>(names: readonly Name[], adding: Name, ending: Name): readonly Name[] {
    const weighted = names.flatMap(name => Array<Name>(oneOf(this.world.dice, [0, 0, 1, 3])).fill(name))
    return [adding, adding, ...(this.#ttlsMs.length === 1 ? [ending, ending] : []), ...weighted]
  }

  protected drawTtlMs(isTouch = false): number {
    const ttlMs = oneOf(this.world.dice, this.#ttlsMs)
    if (ttlMs > 0 && ttlMs < lastingMs) this.world.expiresIn(ttlMs)
    return isTouch ? ttlMs || lastingMs : ttlMs
  }

  /** The earliest time at which a host may take the write's time to live for over. */
  protected expiryMsOf({ ttlMs, begunMs, event }: Write): number {
    return ttlMs === 0 || event.fate === 'refused' ? Number.POSITIVE_INFINITY : begunMs + ttlMs - this.#slackMs
  }

  /** @param onRecord gets what the read has returned */
  protected get(client: string, key: Key, onRecord?: (record: Uint8Array, ids: readonly number[]) => void): DenseCall {
    const { cluster, say } = this.world
    const read = this.history.beginRead(client)
    const wallMs = cluster.clock.wallMs()
    return {
      request: replyTo => ({ kind: 'get', key, options: {}, hops: 0, replyTo }),
      ended: reply => {
        if (reply?.kind !== 'got') return
        say?.(`${client} ${keyText(key)} get since ${secondsText(read.begunMs)}: ${reply.strength} ${recordText(reply.siblings)}`)
        const shown = shownVersions(decodeSiblingsOrEmpty(reply.siblings), wallMs)
        const ids = this.idsIn(
          key,
          shown.map(({ value }) => Buffer.from(value).toString())
        )
        this.history.endRead(read, key, ids, reply.strength === 'strong')
        onRecord?.(reply.siblings, ids)
      }
    }
  }

  /** One attempt of a write. @param fields those in which its request differs from a blind put or delete */
  protected attempt(client: string, write: Write, fields: WriteFields, ended: DenseCall['ended']): DenseCall {
    const { key, id } = write.event
    const { value = '', isDelete = false, ...more } = fields
    return {
      request: replyTo =>
        isDelete
          ? { kind: 'delete', key, context: undefined, ifMatch: '', options: {}, hops: 0, replyTo, ...more }
          : { ...plainPut({ key, value: Buffer.from(value), replyTo }), ttlSeconds: write.ttlMs / 1000, ...more },
      ended: reply => {
        const what = JSON.stringify({ ...fields, context: undefined, seen: write.seen, ttlMs: write.ttlMs })
        this.world.say?.(
          `${client} ${keyText(key)} ${write.kind} ${id} ${what} since ${secondsText(write.begunMs)}: ${outcomeOf(reply)}`
        )
        ended(reply)
      }
    }
  }
}

export type WriteFields = Partial<Pick<PutRequest, 'mode' | 'contentType'> & Pick<DeleteRequest, 'context' | 'ifMatch'>> & {
  readonly value?: string
  readonly isDelete?: boolean
}

function outcomeOf(reply: StoreReply | undefined): string {
  if (reply === undefined) return 'no reply'
  return reply.kind === 'refused' ? `${reply.fault.code} ${reply.fault.outcome}` : reply.strength
}

function secondsText(ms: number): string {
  return (ms / 1000).toFixed(4)
}
