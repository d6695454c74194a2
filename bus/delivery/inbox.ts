import { AddressCache } from '../encoding/address-cache.ts'
import { type Envelope, hostOf, type ThreadAddress } from '../bus.ts'
import { type Codec, MalformedFrame, needsAge, Reader } from '../codec.ts'
import { type CreditAccount, type CreditLedger, readNote } from './credit.ts'
import { readEnvelope } from '../encoding/envelope.ts'
import { hasNote, hasTimes, isAnswer, isAsking, isPiece, magic, version } from '../encoding/frame.ts'
import { PieceCollector } from '../encoding/pieces.ts'
import { clientHost } from '../subjects/subject.ts'
import { type Arrival, UndatedMessages } from './undated-messages.ts'

/** The rest of a frame is dropped after this many malformed messages. An error per byte would block the thread for seconds. */
const malformedInFrameMax = 16

/** Beyond this, a time is not that of a clock. */
const timeMsMax = 2 ** 53

type TimedFrame = Arrival & { readonly account: CreditAccount | undefined }

/** Decodes the frames that a thread receives. */
export class Inbox {
  /** Number of messages and frames that could not be decoded. */
  malformed = 0
  /** Number of messages delivered. */
  messages = 0
  readonly #self: ThreadAddress
  readonly #codec: Codec
  readonly #addresses = new AddressCache()
  readonly #reader = new Reader()
  readonly #onMalformed: ((error: Error) => void) | undefined
  readonly #fromClientsOnly: boolean
  readonly #ledger: CreditLedger | undefined
  readonly #hasStoodStill: (() => boolean) | undefined
  readonly #pieces = new PieceCollector()
  readonly #undated = new UndatedMessages()
  /** Flags of the current frame. */
  #flags = 0

  /**
   * @param onMalformed called for each frame or message that is dropped
   * @param fromClientsOnly accept only frames of application clients, and reply only to their sender
   * @param ledger the ledger of the `Outbox`; if undefined, credit notes are ignored
   * @param hasStoodStill see `PeerClock.heard`
   */
  constructor(
    self: ThreadAddress,
    codec: Codec,
    onMalformed?: (error: Error) => void,
    fromClientsOnly = false,
    ledger?: CreditLedger,
    hasStoodStill?: () => boolean
  ) {
    this.#self = self
    this.#codec = codec
    this.#onMalformed = onMalformed
    this.#fromClientsOnly = fromClientsOnly
    this.#ledger = ledger
    this.#hasStoodStill = hasStoodStill
  }

  /** Bytes of incomplete messages, of which some pieces are missing. */
  get waitingBytes(): number {
    return this.#pieces.waitingBytes
  }

  /**
   * Delivers each message of a frame, in order. Malformed messages are counted and dropped. The messages after them are still
   * read if the length is intact. Throws only errors of `deliver`.
   * @param frame the receiver may keep views of it
   * @param exceptOwn skip frames that this thread itself has sent to every host
   * @param caller the user who has sent it
   */
  open(frame: Uint8Array, deliver: (envelope: Envelope) => void, exceptOwn = false, caller?: string): void {
    const reader = this.#reader
    let envelope: Envelope | undefined
    let sender: ThreadAddress
    let timed: TimedFrame | undefined
    try {
      sender = this.#readHeader(reader.open(frame))
      if (exceptOwn && sender === this.#self) return
      timed = this.#readNote(reader, sender, caller)
    } catch (error) {
      this.#drop(error)
      return
    }
    if ((this.#flags & isPiece) !== 0) return this.#takePiece(sender, timed, deliver)
    const { buffer, end } = reader
    const { seed } = this.#addresses
    let at = reader.position
    if (timed !== undefined && !this.#undated.isEmpty) this.#undated.release(timed, deliver)
    const malformedBefore = this.malformed
    while (at < end && this.malformed - malformedBefore < malformedInFrameMax) {
      envelope = undefined
      try {
        // The receiver may have opened another frame in the meantime.
        reader.open(buffer, at, end)
        const length = reader.varint()
        if (length > reader.remaining) {
          at = end
          reader.fail(`a message of ${length} bytes does not fit into the rest of the frame`)
        }
        at = reader.position + length
        reader.end = at
        envelope = readEnvelope(reader, this.#self, sender, seed, this.#fromClientsOnly, this.#codec, this.#addresses)
      } catch (error) {
        if (at < reader.position && reader.end === end) at = end
        this.#drop(error)
      }
      if (envelope !== undefined) this.#deliver(envelope, frame, timed, deliver)
    }
    reader.close()
  }

  #deliver(envelope: Envelope, bytes: Uint8Array, timed: TimedFrame | undefined, deliver: (envelope: Envelope) => void): void {
    this.messages++
    if (timed === undefined || !needsAge(envelope, this.#codec)) deliver(envelope)
    else if (!this.#undated.take(envelope, bytes, timed, deliver)) this.#ledger!.ask(timed.account!)
  }

  #takePiece(sender: ThreadAddress, timed: TimedFrame | undefined, deliver: (envelope: Envelope) => void): void {
    const reader = this.#reader
    let envelope: Envelope
    let message: Buffer | undefined
    try {
      // Messages that clients may send to a door fit in one frame.
      if (this.#fromClientsOnly) reader.fail('clients may not send messages in pieces')
      message = this.#pieces.take(sender, reader)
      if (message === undefined) return
      const { seed } = this.#addresses
      envelope = readEnvelope(reader.open(message), this.#self, sender, seed, false, this.#codec, this.#addresses)
    } catch (error) {
      return this.#drop(error)
    } finally {
      reader.close()
    }
    this.#deliver(envelope, message, timed, deliver)
  }

  #readHeader(reader: Reader): ThreadAddress {
    if (reader.u8() !== magic) reader.fail('it does not begin with the magic byte')
    const written = reader.u8()
    if (written !== version) reader.fail(`wire version ${written} is unknown, expected ${version}`)
    const flags = reader.u8()
    this.#flags = flags
    const sender = this.#addresses.thread(reader)
    if (this.#fromClientsOnly && hostOf(sender) !== clientHost) reader.fail('its sender is not a client')
    return sender
  }

  /** @returns undefined if the frame has no times */
  #readNote(reader: Reader, sender: ThreadAddress, caller: string | undefined): TimedFrame | undefined {
    const flags = this.#flags
    const ledger = this.#ledger
    if ((flags & hasNote) === 0) {
      ledger?.without(sender)
      return undefined
    }
    const { timeMs, leadMs, id, sent, peer, taken } = readNote(reader)
    const account = ledger?.take(sender, id, sent, peer, taken, (flags & isAsking) !== 0)
    // A frame for every host has no account, and so cannot be dated.
    if (ledger === undefined || id === 0 || (flags & hasTimes) === 0) return undefined
    if (!(Math.abs(timeMs) < timeMsMax && leadMs < timeMsMax)) reader.fail('its timestamps are out of range')
    const nowMs = ledger.now()
    // An earlier life of this thread had another clock.
    const ownLeadMs = peer === account?.id ? leadMs : Number.NEGATIVE_INFINITY
    account?.clock.heard(timeMs, ownLeadMs, (flags & isAnswer) !== 0, nowMs, this.#hasStoodStill)
    return { account, clock: account?.clock, caller, theirMs: timeMs, nowMs }
  }

  #drop(error: unknown): void {
    this.malformed++
    if (this.#onMalformed === undefined) return
    // A codec may throw other errors for malformed input.
    this.#onMalformed(error instanceof MalformedFrame ? error : new MalformedFrame(String(error), this.#reader.position))
  }
}
