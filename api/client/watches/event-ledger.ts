/** A range of event numbers that were published but have not arrived. Both ends are included. */
interface Hole {
  readonly first: number
  readonly last: number
  readonly sinceTick: number
  /** No event before this time is missing. */
  readonly fromMs: number
}

interface Publisher {
  host: string
  /** One more than the highest number that was received or reported. */
  next: number
  holes: Hole[]
  heardMs: number
  heardTick: number
  isSilent: boolean
  hasEnded: boolean
  /** Connection losses that the publisher last reported; undefined if it has reported none yet. */
  interruptions: number | undefined
  /** Set if the publisher lost its connection again. */
  wasInterrupted: { readonly fromMs: number } | undefined
}

/** Report of a publisher about its events. */
export interface Counted {
  readonly publisher: string
  readonly host: string
  readonly interruptions: number
  /** When the latest interruption ended, in wall-clock time of this client; undefined if unknown. */
  readonly interruptedMs: number | undefined
  /** Number of the bucket's events that it has published; undefined if unknown. */
  readonly count: number | undefined
  /** Whether the publisher will send no more events. */
  readonly hasEnded: boolean
}

/** Events of other hosts that may be missing. */
export interface Missing {
  readonly why: 'events-lost' | 'host-interrupted' | 'host-silent'
  readonly fromMs: number
  /** Hosts whose events are missing, if known. */
  readonly hosts: readonly string[]
}

/** In order of precedence: only the first that applies is reported. */
const reasons = ['events-lost', 'host-interrupted', 'host-silent'] as const
/**
 * Ticks without an answer after which a publisher counts as silent. Fewer: gaps are reported sooner, but also for hosts that are
 * just slow.
 */
const silentTicks = 4
/** Ticks during which a missing number may still arrive over another connection. */
const lateTicks = 2
/** Ticks after the start during which a newly seen publisher may have published earlier events. */
const firstTicks = 3
/** Most publishers that are remembered. Beyond it, all are forgotten. */
const publishersMax = 16_384
/** Most holes of one publisher that are tracked separately. */
const holesMax = 64

/**
 * Tracks the events of one bucket that a client has received from each publisher, by their numbers. It detects duplicates and missing events.
 * Time is counted in ticks, so that a process that was suspended does not mistake that for the silence of others.
 */
export class EventLedger {
  readonly #publishers = new Map<string, Publisher>()
  #tick = 0
  #startTick = 0
  #nowMs: number
  #startMs: number

  constructor(nowMs: number) {
    this.#nowMs = nowMs
    this.#startMs = nowMs
  }

  /** Starts over. Events before this point are already known to be missing. */
  restart(nowMs: number): void {
    this.#publishers.clear()
    this.#startTick = this.#tick
    this.#startMs = nowMs
    this.#nowMs = nowMs
  }

  /** Records a received event. @returns false if it is a duplicate */
  take(id: string, number: number): boolean {
    const publisher = this.#publisherOf(id, number - 1)
    const isNew = number >= publisher.next
    this.#expect(publisher, number - 1)
    this.#heard(publisher)
    if (isNew) {
      publisher.next = number + 1
      return true
    }
    const at = publisher.holes.findIndex(({ first, last }) => first <= number && number <= last)
    const hole = publisher.holes[at]
    if (hole === undefined) return false
    const parts = [
      { ...hole, last: number - 1 },
      { ...hole, first: number + 1 }
    ]
    publisher.holes.splice(at, 1, ...parts.filter(({ first, last }) => first <= last))
    return true
  }

  /** Handles a publisher's report of its progress. */
  counted({ publisher: id, host, interruptions, interruptedMs = -Infinity, count, hasEnded }: Counted): void {
    const publisher = count === undefined ? this.#publishers.get(id) : this.#publisherOf(id, count)
    if (publisher === undefined) return
    if (count !== undefined) this.#expect(publisher, count)
    // A publisher's first report may describe an interruption during which this client already missed events.
    const { interruptions: before } = publisher
    const isNew = before === undefined ? interruptedMs > this.#startMs : interruptions > before
    if (isNew) publisher.wasInterrupted ??= { fromMs: publisher.heardMs }
    publisher.interruptions = interruptions
    this.#heard(publisher)
    publisher.host = host
    publisher.hasEnded ||= hasEnded
  }

  /** Call regularly, but only while there is a connection. @returns events newly found to be missing */
  tick(nowMs: number): Missing | undefined {
    this.#tick += 1
    this.#nowMs = nowMs
    const found: { why: Missing['why']; fromMs: number; host: string }[] = []
    for (const [id, publisher] of this.#publishers) {
      const { holes, host, heardMs, wasInterrupted } = publisher
      const lost = holes.filter(({ sinceTick }) => this.#tick - sinceTick > lateTicks)
      publisher.holes = holes.filter(hole => !lost.includes(hole))
      for (const { fromMs } of lost) found.push({ why: 'events-lost', fromMs, host })
      if (wasInterrupted !== undefined) found.push({ why: 'host-interrupted', fromMs: wasInterrupted.fromMs, host })
      publisher.wasInterrupted = undefined
      if (this.#fallsSilent(publisher)) found.push({ why: 'host-silent', fromMs: heardMs, host })
      if (publisher.hasEnded && publisher.holes.length === 0) this.#publishers.delete(id)
    }
    if (found.length === 0) return undefined
    const why = reasons.find(reason => found.some(each => each.why === reason))!
    const hosts = [...new Set(found.map(({ host }) => host))].filter(host => host !== '')
    return { why, fromMs: Math.min(...found.map(({ fromMs }) => fromMs)), hosts }
  }

  #fallsSilent(publisher: Publisher): boolean {
    if (publisher.hasEnded || publisher.isSilent) return false
    publisher.isSilent = this.#tick - publisher.heardTick >= silentTicks
    return publisher.isSilent
  }

  /** @param before number of events that the publisher had sent when it was first seen */
  #publisherOf(id: string, before: number): Publisher {
    const known = this.#publishers.get(id)
    if (known !== undefined) return known
    // Most known publishers ended long ago. Afterwards all publishers count as new, so nothing is reported as missing.
    if (this.#publishers.size >= publishersMax) this.restart(this.#nowMs)
    const isFirst = this.#tick - this.#startTick < firstTicks
    const publisher: Publisher = {
      host: '',
      next: isFirst ? before + 1 : 1,
      holes: [],
      heardMs: this.#startMs,
      heardTick: this.#tick,
      isSilent: false,
      hasEnded: false,
      interruptions: undefined,
      wasInterrupted: undefined
    }
    this.#publishers.set(id, publisher)
    return publisher
  }

  /** Records all numbers from the next expected one up to `last` as missing. */
  #expect(publisher: Publisher, last: number): void {
    const { next, holes, heardMs } = publisher
    if (last < next) return
    const hole = { first: next, last, sinceTick: this.#tick, fromMs: heardMs }
    const latest = holes.at(-1)
    if (holes.length < holesMax || latest === undefined) holes.push(hole)
    else holes[holes.length - 1] = { ...latest, last }
    publisher.next = last + 1
  }

  #heard(publisher: Publisher): void {
    publisher.heardMs = this.#nowMs
    publisher.heardTick = this.#tick
    publisher.isSilent = false
  }
}
