import { assert } from '../../model/assertion.ts'
import { type ThreadAddress } from '../bus.ts'
import type { Reader } from '../encoding/reader.ts'
import type { Writer } from '../encoding/writer.ts'
import { PeerClock } from './peer-clock.ts'

/*
 * Flow control. A note after each frame's header tells how much its sender has sent to this receiver and received from it:
 *   mark          u8
 *   time          f64, the sender's clock, from which the budgets of perishable messages count; see `peer-clock.ts`
 *   lead          f64, the least by which the receiver's clock leads it
 *   unused        12 bytes; releases before 0.9.0 skip the times too
 *   account       u32, changes whenever the counts restart
 *   sent          u32, total sent on this account, including this frame; wraps at 2^32
 *   peer account  u32, the receiver's account that `taken` refers to; 0: unknown
 *   taken         u32, total received on that account
 * All values are totals, so the next note makes up for one that is lost, duplicated or reordered.
 */
const noteMark = 0xaa
const timeAt = 1
const leadAt = 9
const countsAt = 29

/** Size of a note, in bytes. */
export const noteBytes: number = countsAt + 16

/** Minimum cost of a message. Many small messages cost their receiver more than their bytes. */
export const creditMessageBytesMin = 256

/** Credit cost of a message of this size. */
export function costOf(bytes: number): number {
  return bytes > creditMessageBytesMin ? bytes : creditMessageBytesMin
}

/** One thread's account with another: what it has sent there, and what has arrived from there. */
export class CreditAccount {
  readonly thread: ThreadAddress
  readonly id: number
  /** Total sent, 32 bits. */
  sent = 0
  /** The part of `sent` that is known to have arrived. */
  taken = 0
  /** The other side also keeps an account. Otherwise arrivals are unknown, and nothing is limited. */
  isMutual = false
  /** Rises with each update about what has arrived, so that the outbox can detect a stall. */
  progress = 0
  /** The other side's account, and its total sent; 0: unknown. */
  peer = 0
  seen = 0
  /** The value of `seen` that was last acknowledged to the other side. */
  acknowledged = 0
  /** The other side has asked for an acknowledgement. */
  isAsked = false
  /** This side wants an answer, to learn the other's clock. */
  asks = false
  /** This side has asked unprompted. It answers the next note, so that the other side also knows how long a round trip takes. */
  isGreeted = false
  isOwing = false
  /** The clock of the side that keeps the account `peer`. */
  clock = new PeerClock()

  constructor(thread: ThreadAddress, id: number) {
    this.thread = thread
    this.id = id
  }

  /** Sent, but not known to have arrived. */
  get inFlight(): number {
    return (this.sent - this.taken) >>> 0
  }
}

/** The accounts of one thread. */
export class CreditLedger {
  /** The thread's monotonic clock, in milliseconds. */
  readonly now: () => number
  readonly #accounts = new Map<ThreadAddress, CreditAccount>()
  readonly #accountsMax: number
  readonly #tellAfterBytes: number
  #owing: CreditAccount[] = []
  #nextId: number

  /**
   * @param firstId differs for each life of the thread
   * @param accountsMax once this limit is reached, no accounts are opened for threads that only send to this one
   * @param tellAfterBytes after this much has arrived, an acknowledgement is sent even if there is nothing else to send
   */
  constructor(firstId: number, accountsMax: number, tellAfterBytes: number, now: () => number) {
    this.now = now
    this.#nextId = firstId
    this.#accountsMax = accountsMax
    this.#tellAfterBytes = tellAfterBytes
  }

  /** The account with a thread to which something is sent. */
  open(thread: ThreadAddress): CreditAccount {
    let account = this.#accounts.get(thread)
    if (account === undefined) {
      account = new CreditAccount(thread, this.#newId())
      this.#accounts.set(thread, account)
    }
    return account
  }

  /** Closes the accounts for which no message waits. Later ones get new ids, so the other sides notice the new counts. */
  clear(): void {
    for (const [thread, { clock }] of this.#accounts) if (!clock.isAwaited) this.#accounts.delete(thread)
    this.#owing = this.#owing.filter(({ clock }) => clock.isAwaited)
  }

  /** A frame without a note has arrived: its sender keeps no account, or has stopped keeping one. */
  without(sender: ThreadAddress): void {
    const account = this.#accounts.get(sender)
    if (account === undefined || !account.isMutual) return
    account.isMutual = false
    account.progress++
  }

  /** Processes the counts of a note. @returns the sender's account, if it has one */
  take(
    sender: ThreadAddress,
    id: number,
    sent: number,
    peer: number,
    taken: number,
    isAsking: boolean
  ): CreditAccount | undefined {
    if (id === 0) return undefined
    let account = this.#accounts.get(sender)
    if (account === undefined) {
      if (this.#accounts.size >= this.#accountsMax) return undefined
      account = this.open(sender)
    }
    const { inFlight } = account
    if (account.peer !== id) this.#resetPeer(account, id, sent)
    else if (((sent - account.seen) | 0) > 0) account.seen = sent
    if (peer === account.id) {
      // Ignore a total that has gone down, or that exceeds what was sent: the note is late or invalid.
      const left = (account.sent - taken) >>> 0
      if (left < account.inFlight) {
        account.taken = taken
        account.progress++
      }
    }
    assert(account.inFlight <= inFlight, 'a note never takes credit away, whatever its numbers')
    if (isAsking || account.isGreeted) account.isAsked = true
    account.isGreeted = false
    this.#listIfOwed(account)
    return account
  }

  /** Has the outbox ask the other side for an answer. */
  ask(account: CreditAccount): void {
    account.asks = true
    this.#listIfOwed(account)
  }

  #listIfOwed(account: CreditAccount): void {
    if (!account.isOwing && this.isOwed(account)) {
      account.isOwing = true
      this.#owing.push(account)
    }
  }

  /** Accounts that are due an acknowledgement. The caller owns the list. */
  owing(): readonly CreditAccount[] {
    if (this.#owing.length === 0) return none
    const owing = this.#owing
    this.#owing = []
    for (const account of owing) account.isOwing = false
    return owing
  }

  /** Whether to acknowledge now; smaller amounts wait for the next regular frame. */
  isOwed(account: CreditAccount): boolean {
    return account.isAsked || account.asks || (account.seen - account.acknowledged) >>> 0 >= this.#tellAfterBytes
  }

  /** The other thread has restarted, or this is its first note. Whatever was sent before no longer counts as in flight. */
  #resetPeer(account: CreditAccount, id: number, sent: number): void {
    account.peer = id
    account.clock = account.clock.next()
    account.seen = sent
    account.acknowledged = 0
    account.taken = account.sent
    account.isMutual = true
    account.progress++
  }

  #newId(): number {
    this.#nextId = (this.#nextId + 1) >>> 0
    if (this.#nextId === 0) this.#nextId = 1
    return this.#nextId
  }
}

const none: readonly CreditAccount[] = []

/** Leaves room for a note. @returns its position */
export function reserveNote(writer: Writer): number {
  const at = writer.position
  writer.u8(noteMark)
  writer.raw(new Uint8Array(noteBytes - 1))
  return at
}

/** @param account undefined for frames that go to every host */
export function writeNote(buffer: Buffer, at: number, account: CreditAccount | undefined, timeMs: number): void {
  buffer.writeDoubleLE(account?.clock.shownAt(timeMs) ?? timeMs, at + timeAt)
  buffer.writeDoubleLE(account?.clock.leadAt(timeMs) ?? Number.NEGATIVE_INFINITY, at + leadAt)
  putU32(buffer, at + countsAt, account?.id ?? 0)
  putU32(buffer, at + countsAt + 4, account?.sent ?? 0)
  putU32(buffer, at + countsAt + 8, account?.peer ?? 0)
  putU32(buffer, at + countsAt + 12, account?.seen ?? 0)
}

export interface Note {
  readonly timeMs: number
  readonly leadMs: number
  readonly id: number
  readonly sent: number
  readonly peer: number
  readonly taken: number
}

/** Reads a note at the reader's position and moves past it. @throws {MalformedFrame} if it is not a note */
export function readNote(reader: Reader): Note {
  const at = reader.position
  if (reader.remaining < noteBytes || reader.u8() !== noteMark) reader.fail('its flow control data is malformed')
  const timeMs = reader.f64()
  const leadMs = reader.f64()
  reader.position = at + countsAt
  return { timeMs, leadMs, id: reader.u32(), sent: reader.u32(), peer: reader.u32(), taken: reader.u32() }
}

function putU32(buffer: Buffer, at: number, value: number): void {
  buffer[at] = value
  buffer[at + 1] = value >>> 8
  buffer[at + 2] = value >>> 16
  buffer[at + 3] = value >>> 24
}
