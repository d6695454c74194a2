import type { StoreReply } from '../../actors/coordinator/coordinator-protocol.ts'
import { type Key, keyText } from '../../model/key.ts'
import { ReadCheck } from '../checks/read-check.ts'
import { bitOf, type WriteEvent, WriteHistory } from '../checks/write-history.ts'
import type { DenseWorld } from './dense-subject.ts'
import type { PrefixClears } from './prefix-clears.ts'

/** What a client means by a write. */
export interface Intent {
  /** A put adds a value, whose text is the id of its event. */
  readonly kind: 'put' | 'delete' | 'touch'
  /** Ids of the values that it replaces because its writer has seen them. */
  readonly seen: readonly number[]
  /** Whether it also replaces all that the owners hold. */
  readonly replacesAll: boolean
  /** An element that it removes if the owners hold it. */
  readonly removes?: Write | undefined
  /** 0: none. */
  readonly ttlMs: number
}

/** The times of a call, and what it was promised. Promises of `strong` replies hold within one datacenter. */
export interface Call {
  readonly dc: string
  readonly begunMs: number
  /** When it was answered; Infinity before. */
  endedMs: number
  isStrong: boolean
}

export interface Write extends Call, Intent {
  readonly event: WriteEvent
  /** After this time, no attempt mints a version, though one may still spread. Infinity until the call has ended. */
  lastMs: number
  attempts: number
  isDoubtful: boolean
  /** Whether its coordinator has written it a second time. A write that has seen only the first version leaves the second. */
  isRewritten: boolean
}

export interface Read extends Call {
  readonly reader: string
  /** Whether all owners are equal, so that every acknowledged write counts. */
  readonly isFinal: boolean
}

/** What depends on the kind of bucket. */
export interface ValueRules {
  /** Whether the value may have expired by now, or lost to a value that is not later. */
  mayHaveEnded(value: Write, writes: readonly Write[]): boolean
  /** Whether the manual lets the value come back after this write has removed it. @param remover undefined for a clear */
  mayReturn(value: Write, remover: Write | undefined, writes: readonly Write[]): boolean
}

/** What the clients have written to buckets without votes, and which values a read therefore has to show or must not. */
export class CallHistory {
  readonly #world: DenseWorld
  readonly #clears: PrefixClears
  readonly #rules: ValueRules
  readonly #events: WriteHistory
  readonly #check: ReadCheck
  readonly #byId: Write[] = []
  readonly #byKey = new Map<Key, Write[]>()

  constructor(world: DenseWorld, clears: PrefixClears, rules: ValueRules) {
    const now = (): number => world.cluster.clock.now()
    this.#world = world
    this.#clears = clears
    this.#rules = rules
    this.#events = new WriteHistory(now)
    this.#check = new ReadCheck(this.#events, now)
    this.#check.report = (invariant, key, text) => world.report(invariant, key, text)
  }

  write(id: number): Write | undefined {
    return this.#byId[id]
  }

  writesTo(key: Key): readonly Write[] {
    return this.#byKey.get(key) ?? []
  }

  begin(client: string, key: Key, intent: Intent): Write {
    const event = this.#events.begin(key, intent.kind === 'delete' ? 'delete' : 'put', intent.seen, false)
    const write = {
      ...intent,
      ...this.#callOf(client),
      event,
      lastMs: Number.POSITIVE_INFINITY,
      attempts: 0,
      isDoubtful: false,
      isRewritten: false
    }
    this.#byId[event.id] = write
    this.#byKey.set(key, [...this.writesTo(key), write])
    return write
  }

  /** Ends an attempt. @param isRetried whether another attempt follows unless this one was acknowledged */
  end(write: Write, reply: StoreReply | undefined, isRetried = false): void {
    const nowMs = this.#world.cluster.clock.now()
    write.attempts++
    write.isDoubtful ||= reply === undefined || (reply.kind === 'refused' && reply.fault.outcome !== 'refused')
    if (reply?.kind !== 'written' && isRetried) return
    write.lastMs = write.isDoubtful ? write.event.deadlineMs : nowMs
    if (reply?.kind === 'written') Object.assign(write, { endedMs: nowMs, isStrong: reply.strength === 'strong' })
    this.#events.settle(write.event, reply?.kind === 'written' ? 'acknowledged' : write.isDoubtful ? 'indeterminate' : 'refused')
  }

  beginRead(client: string): Read {
    return { reader: client, isFinal: false, ...this.#callOf(client) }
  }

  /** @param ids the values that the read has shown @param next the write that has made this read first */
  endRead(read: Read, key: Key, ids: readonly number[], isStrong: boolean, next?: Write): void {
    read.isStrong = isStrong
    const writtenOnce = ids.filter(id => this.#byId[id]?.isRewritten !== true)
    this.#check.read(key, writtenOnce.map(String), {}, read.reader)
    const shown = `${read.reader} sees [${ids.join()}] of ${keyText(key)}`
    for (const value of this.writesTo(key)) {
      if (value.kind !== 'put') continue
      const { id } = value.event
      if (ids.includes(id)) this.#checkShown(read, value, shown)
      else if (this.#mustSee(read, value) && !this.mayBeGone(value, next))
        this.#world.report(read.isFinal ? 'I5' : 'I10', key, `${shown}, but ${id} was acknowledged, and nothing has ended it`)
    }
  }

  checkFinal(key: Key, ids: readonly number[], begunMs: number): void {
    this.endRead({ reader: 'the last read', isFinal: true, dc: '', begunMs, endedMs: begunMs, isStrong: true }, key, ids, true)
  }

  /** Whether anything that was called so far may have removed the value. */
  mayBeGone(value: Write, except?: Write): boolean {
    const { key } = value.event
    const writes = this.writesTo(key).filter(write => write !== except)
    const mayReplace = (write: Write): boolean =>
      write !== value &&
      write.event.fate !== 'refused' &&
      (hasSeen(write, value) || (aimsAt(write, value) && write.lastMs >= value.begunMs))
    return (
      writes.some(mayReplace) ||
      this.#clears.of(key).some(({ endedMs }) => endedMs >= value.begunMs) ||
      this.#rules.mayHaveEnded(value, writes)
    )
  }

  /** Whether `later` has to know of `earlier`, because their quorums share an owner that has kept its disk. */
  follows(later: Call, earlier: Write): boolean {
    return (
      earlier.endedMs < later.begunMs &&
      earlier.isStrong &&
      later.isStrong &&
      earlier.dc === later.dc &&
      !this.#world.isRolledBack(earlier.event.key, undefined, later.endedMs)
    )
  }

  #mustSee(read: Read, write: Write): boolean {
    return read.isFinal ? write.event.fate === 'acknowledged' : this.follows(read, write)
  }

  #checkShown(read: Read, value: Write, shown: string): void {
    const { key, id } = value.event
    const writes = this.writesTo(key)
    const remover = writes.find(
      write =>
        this.#mustSee(read, write) &&
        ((hasSeen(write, value) && !value.isRewritten) || (aimsAt(write, value) && this.follows(write, value))) &&
        !this.#rules.mayReturn(value, write, writes)
    )
    if (remover !== undefined) {
      const invariant = remover.kind === 'delete' ? 'I12' : hasSeen(remover, value) ? 'I8' : 'I35'
      this.#world.report(invariant, key, `${shown}, although ${remover.kind} ${remover.event.id} has removed ${id}`)
    }
    const isCleared = this.#clears.of(key).some(({ begunMs, endedMs }) => value.endedMs < begunMs && endedMs < read.begunMs)
    if (isCleared && read.isStrong && !this.#world.isRolledBack(key) && !this.#rules.mayReturn(value, undefined, writes))
      this.#world.report('I34', key, `${shown}, although ${id} was cleared`)
  }

  #callOf(client: string): Call {
    const { cluster } = this.#world
    return {
      dc: this.#world.datacenterOf(client),
      begunMs: cluster.clock.now(),
      endedMs: Number.POSITIVE_INFINITY,
      isStrong: false
    }
  }
}

/** The put that has written a plain value. */
export function idOf({ value }: { readonly value: Uint8Array }): number {
  return Number(Buffer.from(value).toString())
}

function aimsAt({ replacesAll, removes }: Write, value: Write): boolean {
  return replacesAll || removes === value
}

function hasSeen(write: Write, value: Write): boolean {
  return (write.event.ancestors & bitOf(value.event)) !== 0n
}
