import type { DeleteRequest, PutRequest, StoreReply } from '../../actors/coordinator/coordinator-protocol.ts'
import type { FloorReply } from '../../actors/vnode/deletes/floor-protocol.ts'
import type { BucketProperties } from '../../model/bucket-properties.ts'
import { nextExpiryOf } from '../../model/deletes/erasure.ts'
import { type Key, keyText } from '../../model/key.ts'
import { holdsLog } from '../../model/mergeable/entry.ts'
import { shownVersions } from '../../model/mergeable/folded.ts'
import type { Sibling, Siblings } from '../../model/versions/siblings.ts'
import { decodeSiblingsOrEmpty } from '../../model/versions/siblings-codec.ts'
import { roundingMsMax } from '../checks/deadline-watch.ts'
import { plainPut } from '../clients/plain-put.ts'
import type { StoreWrite } from '../cluster/simulated-cluster.ts'
import type { SeenMessage } from '../cluster/watched-system.ts'
import { CallHistory, type ValueRules, type Write } from './call-history.ts'
import { oneOf } from './dense-scenario.ts'
import { type DenseCall, type DenseSubject, type DenseWorld, lastingMs } from './dense-subject.ts'
import { recordText } from './dense-trace.ts'
import { GuardProof } from './guard-proof.ts'
import { PrefixClears } from './prefix-clears.ts'
import { ReplicaProof } from './replica-proof.ts'

/** What plain, last-write-wins and mergeable keys have in common: gets, expiry, clears, and the checks of reads and disks. */
export abstract class UnvotedKeys implements DenseSubject, ValueRules {
  abstract readonly properties: Partial<BucketProperties>
  protected readonly world: DenseWorld
  protected readonly history: CallHistory
  readonly #clears: PrefixClears
  readonly #proof: ReplicaProof
  readonly #guards: GuardProof
  /** The times to live from which each write draws; 0: none. */
  readonly #ttlsMs: readonly number[]
  /** Whether brief values last until the eraser's next second, since it takes them only then. */
  readonly #endsWithSeconds: boolean
  /** How far two clocks may be apart, and the millisecond to which hosts round. */
  protected readonly slackMs: number
  /** Share of the calls with which a key begins to rest. */
  readonly #restShare: number
  /** Share of the turns in which a resting key is read. A read repairs what background work would otherwise meet. */
  readonly #restingReadShare: number
  /** The counter that each id has last reported for a floor. It is 0 for minutes after the id has lost a write or handed it over. */
  readonly #guarded = new Map<number, number>()
  readonly #restsUntilMs = new Map<Key, number>()

  constructor(world: DenseWorld) {
    const { dice, scenario } = world
    this.world = world
    this.#clears = new PrefixClears(world)
    this.history = new CallHistory(world, this.#clears, this)
    this.#proof = new ReplicaProof(world, (key, version, record) => this.replaced(key, version, record))
    this.#guards = new GuardProof(world)
    this.#restShare = oneOf(dice, [0.03, 0.15, 0.3])
    this.#restingReadShare = oneOf(dice, [0, 0, 0.5])
    const briefMs = oneOf(dice, [20, 40, 80])
    const ttlsMs = oneOf(dice, [
      [0],
      [0],
      [0, briefMs],
      [briefMs, briefMs, lastingMs],
      [briefMs, briefMs],
      [briefMs, 3 * briefMs]
    ])
    this.#ttlsMs = scenario.needsRenewals === true ? [briefMs, briefMs] : ttlsMs
    this.#endsWithSeconds = scenario.needsRenewals === true || dice.fork('seconds').next() < 0.5
    const offsetsMs = scenario.faults.flatMap(fault => (fault.kind === 'skew' ? fault.offsetMs : []))
    this.slackMs = 1 + Math.max(0, ...offsetsMs) - Math.min(0, ...offsetsMs)
  }

  abstract call(client: string, key: Key): DenseCall | undefined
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
    this.noted(write)
  }

  noted(write: StoreWrite): void {
    this.#proof.wrote(write)
    this.#guards.wrote(write)
  }

  saw(seen: SeenMessage): void {
    this.#proof.saw(seen)
    this.#guards.saw(seen)
    const reply = seen.message as FloorReply
    if (reply.kind !== 'floor-guarded') return
    for (let at = 0; at < reply.ids.length; at += 2) this.#guarded.set(reply.ids[at]!, reply.ids[at + 1]!)
  }

  leftoverIn(siblings: Siblings): string | undefined {
    const { context, versions } = siblings
    if (nextExpiryOf(siblings) < this.world.cluster.clock.wallMs() + lastingMs / 2) return 'a value that has expired'
    // The ids of operations stay for minutes.
    if (versions.some(version => !version.tombstone || holdsLog(version))) return undefined
    const isHeldBack = [...context.vector, ...context.cloud].some((id, at) => at % 2 === 0 && this.#guarded.get(id) === 0)
    return isHeldBack ? undefined : 'its tombstones'
  }

  check(key: Key, values: readonly string[], readMs: number): void {
    this.#proof.check(key)
    this.history.checkFinal(key, this.idsIn(key, values), readMs)
  }

  /** The calls of a run, each as often as its weight says. Keys have to end in some way, or nothing would be purged. */
  protected drawMix<Name extends string>(names: readonly Name[], adding: Name, ending: Name): readonly (Name | 'touch')[] {
    const weighted = names.flatMap(name => Array<Name>(oneOf(this.world.dice, [0, 0, 1, 3])).fill(name))
    return [adding, adding, ...(this.#ttlsMs.length === 1 ? [ending, ending] : (['touch'] as const)), ...weighted]
  }

  /** A key that is written all the time is never erased or purged. So now and then it is deleted or touched, and then at most read for a while. */
  protected drawCall<Name extends string>(key: Key, mix: readonly Name[]): Name | 'get' | 'touch' | 'delete' | undefined {
    const { dice, cluster } = this.world
    const nowMs = cluster.clock.now()
    if (nowMs >= (this.#restsUntilMs.get(key) ?? 0)) {
      if (dice.next() >= this.#restShare) return oneOf(dice, mix)
      this.#restsUntilMs.set(key, nowMs + oneOf(dice, [80, 160]))
      return this.#ttlsMs.length > 1 && dice.next() < 0.6 ? 'touch' : 'delete'
    }
    return dice.next() < this.#restingReadShare ? 'get' : undefined
  }

  protected drawTtlMs(isTouch = false): number {
    const { dice, cluster } = this.world
    const drawnMs = oneOf(dice, this.#ttlsMs) * (isTouch ? oneOf(dice, [1, 4]) : 1)
    if (drawnMs === 0 || drawnMs >= lastingMs) return isTouch ? drawnMs || lastingMs : drawnMs
    const leftMs = 1_000 - (cluster.clock.wallMs() % 1_000)
    const ttlMs = this.#endsWithSeconds ? Math.max(drawnMs, isTouch ? leftMs + drawnMs : leftMs - drawnMs) : drawnMs
    this.world.expiresIn(ttlMs)
    return ttlMs
  }

  /** The earliest time at which a host may take the write's time to live for over. */
  protected expiryMsOf({ ttlMs, begunMs, event }: Write): number {
    return ttlMs === 0 || event.fate === 'refused' ? Number.POSITIVE_INFINITY : begunMs + ttlMs - this.slackMs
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
    write.event.deadlineMs = this.world.cluster.clock.now() + this.world.scenario.requestMs + roundingMsMax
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
