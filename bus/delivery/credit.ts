import { assert } from '../../model/assertion.ts'
import { type ThreadAddress } from '../bus.ts'
import type { Reader } from '../encoding/reader.ts'
import type { Writer } from '../encoding/writer.ts'

/*
 * Flow control. A note after each frame's header tells how much its sender has sent to this receiver and received from it:
 *   account       u32, changes whenever the counts restart
 *   sent          u32, total sent on this account, including this frame; wraps at 2^32
 *   peer account  u32, the receiver's account that `taken` refers to; 0: unknown
 *   taken         u32, total received on that account
 * All values are totals, so the next note makes up for one that is lost, duplicated or reordered.
 * The note has the form of a message to an actor `credit`, which does not exist. So earlier versions, which ignore the frame's
 * flags, skip it.
 */
const notePrefix = Buffer.from([
  // Length of the rest, control lane, name of the actor, plain codec; then a map with `kind` and one more entry.
  ...[0xaa, 0x80, 0, 1, 6, ...Buffer.from('credit'), 0, 0x82, 0xa4, ...Buffer.from('kind')],
  ...[0xa6, ...Buffer.from('credit'), 0xa1, 0x6e, 0xc4, 16]
])
notePrefix[0] = 0x80 | (notePrefix.length - 3 + 16)

/** Size of a note, in bytes. */
export const noteBytes: number = notePrefix.length + 16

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
  isOwing = false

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
  constructor(firstId: number, accountsMax: number, tellAfterBytes: number) {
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

  /** Closes all accounts. Later accounts get new ids, so the other sides notice that the counts have restarted. */
  clear(): void {
    this.#accounts.clear()
    this.#owing = []
  }

  /** A frame without a note has arrived: its sender keeps no account, or has stopped keeping one. */
  without(sender: ThreadAddress): void {
    const account = this.#accounts.get(sender)
    if (account === undefined || !account.isMutual) return
    account.isMutual = false
    account.progress++
  }

  /** Processes the content of a note. */
  take(sender: ThreadAddress, id: number, sent: number, peer: number, taken: number, isAsking: boolean): void {
    if (id === 0) return
    let account = this.#accounts.get(sender)
    if (account === undefined) {
      if (this.#accounts.size >= this.#accountsMax) return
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
    if (isAsking) account.isAsked = true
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
    return account.isAsked || (account.seen - account.acknowledged) >>> 0 >= this.#tellAfterBytes
  }

  /** The other thread has restarted, or this is its first note. Whatever was sent before no longer counts as in flight. */
  #resetPeer(account: CreditAccount, id: number, sent: number): void {
    account.peer = id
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

/** Leaves room for a note. @returns the position of its numbers */
export function reserveNote(writer: Writer): number {
  writer.raw(notePrefix)
  return writer.reserve(16)
}

/** @param account undefined for frames that go to every host */
export function writeNote(buffer: Buffer, at: number, account: CreditAccount | undefined): void {
  putU32(buffer, at, account?.id ?? 0)
  putU32(buffer, at + 4, account?.sent ?? 0)
  putU32(buffer, at + 8, account?.peer ?? 0)
  putU32(buffer, at + 12, account?.seen ?? 0)
}

/** Reads a note at the reader's position and moves past it. @throws {MalformedFrame} if it is not a note */
export function readNote(reader: Reader, sender: ThreadAddress, ledger: CreditLedger | undefined, isAsking: boolean): void {
  if (reader.remaining < noteBytes || reader.buffer[reader.position] !== notePrefix[0])
    reader.fail('its credit note is malformed')
  reader.position += notePrefix.length
  const id = reader.u32()
  const sent = reader.u32()
  const peer = reader.u32()
  const taken = reader.u32()
  ledger?.take(sender, id, sent, peer, taken, isAsking)
}

function putU32(buffer: Buffer, at: number, value: number): void {
  buffer[at] = value
  buffer[at + 1] = value >>> 8
  buffer[at + 2] = value >>> 16
  buffer[at + 3] = value >>> 24
}
