import { type Envelope, hostOf, type ThreadAddress } from '../../bus/bus.ts'
import type { Random } from '../../runtime/random.ts'
import type { Simulation } from '../simulation.ts'

/** What a held message can wait for. */
export const awaitedEvents = Object.freeze(['purge', 'floor', 'repair', 'expiry', 'ring', 'write'] as const)
export type AwaitedEvent = (typeof awaitedEvents)[number]

/** The steps of requests. They have short deadlines, so some may be lost as well. */
const votes = [['vote'], ['vote', 'confirm'], ['voted', 'outvoted'], ['vote', 'confirm', 'voted', 'outvoted']]
const copies = [
  ['replicate', 'replicate-list'],
  ['replicate', 'replicate-list', 'hint'],
  ['stored', 'list-done'],
  ['read', 'compare', 'compare-list', 'record', 'same']
]
/** The steps of background work. These are only delayed, since a loss would stop that work for the rest of a run. */
const background = [
  ['put', 'delete', 'get'],
  ['raise-floor'],
  ['raise-floor', 'sweep'],
  ['sweep'],
  ['roots', 'snapshot'],
  ['ask-guard', 'prepare-floor', 'read-snapshot'],
  ['push-records', 'records'],
  ['push-records', 'records', 'replicate'],
  ['records-pushed', 'strip'],
  ['adopt', 'adopt-page', 'page', 'offer']
]

/** Holds back or drops some of the messages of some kinds, as a change of route does. */
export interface LateRule {
  readonly kinds: readonly string[]
  /** What is struck together: one message, all copies of one request, or all that a link carries for a moment. */
  readonly strikes: 'message' | 'request' | 'link'
  readonly share: number
  /** Share of the struck messages that are lost. */
  readonly lostShare: number
  readonly heldMsMax: number
  /** If set, a message arrives just after the next such event, unless `heldMsMax` pass first. */
  readonly awaits: AwaitedEvent | undefined
}

export function drawLateRules(dice: Random, isVoted: boolean): LateRule[] {
  const oneOf = <T>(choices: readonly T[]): T => choices[dice.below(choices.length)]!
  const ruleFor = (kinds: readonly string[], lostShare: number): LateRule => ({
    kinds,
    strikes: oneOf(['message', 'request', 'link'] as const),
    share: oneOf([0.1, 0.25, 0.5]),
    lostShare,
    heldMsMax: oneOf([20, 60, 150, 400]),
    awaits: oneOf([undefined, undefined, 'purge', 'purge', ...awaitedEvents])
  })
  const ofRequests = Array.from({ length: 1 + dice.below(3) }, () =>
    ruleFor(oneOf(isVoted ? votes : copies), oneOf([0, 0, 0.3, 1]))
  )
  const ofBackground = Array.from({ length: dice.below(3) }, () => ruleFor(oneOf(background), 0))
  // Links that pass no write for moments leave the owners different, which most faults need to begin with.
  const deafness = { ...ruleFor(isVoted ? votes[0]! : copies[0]!, 1), strikes: 'link', share: oneOf([0.25, 0.4]) } as const
  return [...(dice.next() < 0.6 ? [deafness] : []), ...ofRequests, ...ofBackground]
}

/** A link is struck, or not, for this long. */
const momentMs = 80

/** Applies the rules of a run to the messages between the threads of its hosts. */
export class LateMessages {
  readonly #simulation: Simulation
  readonly #dice: Random
  readonly #onLine: ((line: string) => void) | undefined
  /** Each rule with what it has decided for the present moment, by request or link. */
  readonly #rules: readonly { readonly rule: LateRule; moment: number; readonly struck: Map<string, boolean> }[]
  /** The held messages, each with the event that it waits for. */
  readonly #held = new Map<() => void, AwaitedEvent | undefined>()

  constructor(simulation: Simulation, rules: readonly LateRule[], onLine?: (line: string) => void) {
    this.#simulation = simulation
    this.#dice = simulation.random.fork('late messages')
    this.#onLine = onLine
    this.#rules = rules.map(rule => ({ rule, moment: 0, struck: new Map() }))
  }

  /** @param isHost whether a name is that of a host of the cluster */
  begin(isHost: (name: string) => boolean): void {
    this.#simulation.network.intercept((from, envelope, deliver) => {
      const rule = this.#ruleThatStrikes(from, envelope, isHost)
      if (rule === undefined) return false
      const isLost = this.#dice.next() < rule.lostShare
      this.#onLine?.(`     ${isLost ? 'lost' : 'held'}: ${envelope.message.kind} to ${envelope.to.address}`)
      if (!isLost) this.#hold(deliver, rule)
      return true
    })
  }

  /** Delivers what is held, and holds nothing more. */
  end(): void {
    this.#simulation.network.intercept(undefined)
    for (const deliver of this.#held.keys()) this.#release(deliver)
  }

  happened(event: AwaitedEvent): void {
    for (const [deliver, awaited] of this.#held)
      if (awaited === event) this.#simulation.clock.after(4 * this.#dice.next() ** 2, () => this.#release(deliver))
  }

  #ruleThatStrikes(from: ThreadAddress, { to, message }: Envelope, isHost: (name: string) => boolean): LateRule | undefined {
    const nowMs = this.#simulation.clock.now()
    for (const entry of this.#rules) {
      const { rule, struck } = entry
      if (!rule.kinds.includes(message.kind) || !isHost(hostOf(from)) || !isHost(hostOf(to.address))) continue
      const moment = rule.strikes === 'link' ? Math.floor(nowMs / momentMs) : nowMs
      if (moment !== entry.moment || rule.strikes === 'message') struck.clear()
      entry.moment = moment
      const what = rule.strikes === 'link' ? `${from} ${hostOf(to.address)}` : from
      if (!struck.has(what)) struck.set(what, this.#dice.next() < rule.share)
      if (struck.get(what)!) return rule
    }
    return undefined
  }

  #hold(deliver: () => void, { awaits, heldMsMax }: LateRule): void {
    this.#held.set(deliver, awaits)
    this.#simulation.clock.after(heldMsMax * (awaits === undefined ? this.#dice.next() : 1), () => this.#release(deliver))
  }

  #release(deliver: () => void): void {
    if (this.#held.delete(deliver)) deliver()
  }
}
