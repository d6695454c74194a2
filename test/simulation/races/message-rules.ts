import type { VoteMessage } from '../../../actors/vnode/writes/vote-protocol.ts'
import { type Envelope, hostOf, type Message, type ThreadAddress } from '../../../bus/bus.ts'
import { heldIn } from '../../../model/consistent/held.ts'
import { decodeSiblings } from '../../../model/versions/siblings-codec.ts'

/** Which messages a line of a script means. Any member may be `*`. */
export interface Pattern {
  readonly from: string
  readonly to: string
  /** See `kindOf`. `vote` stands for both `intent` and `value`. */
  readonly kind: string
}

interface Rule extends Pattern {
  readonly fate: 'drop' | 'hold'
  isUsed: boolean
}

interface HeldMessage extends Pattern {
  readonly deliver: () => void
}

export const everyMessage: Pattern = Object.freeze({ from: '*', to: '*', kind: '*' })

/** The kind of a message, except that a request for a vote is an `intent` or a `value`. */
export function kindOf(message: Message): string {
  if (message.kind !== 'vote') return message.kind
  const { siblings } = message as Extract<VoteMessage, { kind: 'vote' }>
  return heldIn(decodeSiblings(siblings)).isOpen ? 'intent' : 'value'
}

/** Drops and holds messages between threads. A coordinator and the vnode of its own host share a thread, so no rule parts them. */
export class MessageRules {
  readonly #all: Rule[] = []
  #active: Rule[] = []
  #held: HeldMessage[] = []

  /** Rules that no message has met. A script that has one does not test what it says. */
  get unused(): string[] {
    return this.#all.filter(({ isUsed }) => !isUsed).map(({ fate, from, to, kind }) => `${fate} ${from}→${to} ${kind}`)
  }

  /** If several rules fit a message, the latest applies. */
  add(fate: Rule['fate'], pattern: Pattern): void {
    const rule = { fate, isUsed: false, ...pattern }
    this.#all.push(rule)
    this.#active.unshift(rule)
  }

  /** Ends the rules that the pattern covers. Messages that they have held stay held. */
  allow(pattern: Pattern): void {
    this.#active = this.#active.filter(rule => !covers(pattern, rule))
  }

  /** Ends the rules that the pattern covers, and sends the held messages that it covers, in order. @returns their number */
  deliver(pattern: Pattern): number {
    this.allow(pattern)
    const due = this.#held.filter(held => covers(pattern, held))
    this.#held = this.#held.filter(held => !due.includes(held))
    for (const { deliver } of due) deliver()
    return due.length
  }

  /** An `Interceptor`. */
  intercept(from: ThreadAddress, { to, message }: Envelope, deliver: () => void): boolean {
    if (this.#active.length === 0) return false
    const sent = { from: hostOf(from), to: hostOf(to.address), kind: kindOf(message), deliver }
    const rule = this.#active.find(each => covers(each, sent))
    if (rule === undefined) return false
    rule.isUsed = true
    if (rule.fate === 'hold') this.#held.push(sent)
    return true
  }
}

function covers(wide: Pattern, narrow: Pattern): boolean {
  const isVote = wide.kind === 'vote' && ['intent', 'value'].includes(narrow.kind)
  const fits = (member: keyof Pattern) => wide[member] === '*' || wide[member] === narrow[member]
  return fits('from') && fits('to') && (isVote || fits('kind'))
}
