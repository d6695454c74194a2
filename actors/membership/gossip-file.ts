import type { Message, Ref } from '../../bus/bus.ts'
import { isDoubted, isGone, type Member } from '../../model/membership/membership.ts'
import { decodeArrived } from '../../model/moves/ring-change.ts'
import type { Context } from '../../runtime/actor.ts'
import type { SystemResources } from '../ring/system-resources.ts'
import type { ClusterState, Gist, GossipMessage } from './gossip-protocol.ts'

/*
 * The gossip agent does not wait for its file. Its state moves on in memory, and what it sends waits instead, for the save that
 * contains what the message depends on. So a crash takes back nothing that a thread, a host or an operator relies on.
 * docs/internals/membership.md#saves lists what waits for what.
 */

/** The agent's message to itself when a save has ended. */
export interface SaveEnded {
  readonly kind: 'save-ended'
  readonly failure: string | undefined
}

export type AgentMessage = GossipMessage | SaveEnded

type AgentContext = Context<AgentMessage, SystemResources>

/** The context of the agent's handlers. What they send through it waits for the file if it has to. */
export type GossipContext = Pick<
  AgentContext,
  | 'host'
  | 'thread'
  | 'resources'
  | 'log'
  | 'metrics'
  | 'correlation'
  | 'now'
  | 'wallMs'
  | 'random'
  | 'send'
  | 'signal'
  | 'replyRef'
  | 'after'
  | 'cancel'
>

/**
 * What an unsaved change holds back; each includes the one before.
 * - `nothing`: a restart may forget it
 * - `ring`: this host's threads do not get it, and no order is answered
 * - `gossip`: this host has decided it, and no other host hears of it
 */
export type Holds = (typeof holdsInOrder)[number]
const holdsInOrder = ['nothing', 'ring', 'gossip'] as const

/**
 * A save that has been open for this long hangs, and the host falls silent so that it can be removed. A save takes two flushes.
 * Higher: such a host holds changes of the ring up for longer. Lower: a host whose disk is only slow counts as down.
 */
export const saveMsMax = 20_000
/** Gossip and replies that may wait. More are dropped, as the network might drop them. */
const waitingMax = 4_096

interface Waiting {
  readonly save: number
  /** Of the acts with the same name that wait for the same save, only the latest is carried out. */
  readonly name: string | undefined
  act: () => void
}

/** The saves of the cluster file, numbered from 1. One runs at a time, and of the states that come meanwhile the last is saved. */
export class GossipFile {
  /** The most that a change holds back which is in no state yet; undefined if there is no such change. */
  #unsaved: Holds | undefined = 'gossip'
  /** Whether this host has decided something on the grounds of all that it knows. */
  #hasDecided = false
  /** The state for save `#begun + 1`. */
  #next: ClusterState | undefined
  #begun = 0
  /** `#begun`, or one less while a save is open. */
  #ended = 0
  #begunMs = 0
  #isHangLogged = false
  /** The save that each kind of output waits for. That of `gossip` is never later than that of `ring`. */
  readonly #awaited = { ring: 0, gossip: 0 }
  #waiting: Waiting[] = []

  get isStale(): boolean {
    return this.#unsaved !== undefined
  }

  get isIdle(): boolean {
    return this.#next === undefined && this.#ended === this.#begun
  }

  /** Whether no output of this kind would wait now. */
  isOpenFor(output: 'ring' | 'gossip'): boolean {
    return this.#awaited[output] <= this.#ended
  }

  /** How long the open save has taken so far; 0 if there is none. */
  openMs(nowMs: number): number {
    return this.#ended === this.#begun ? 0 : nowMs - this.#begunMs
  }

  hangs(nowMs: number): boolean {
    return this.openMs(nowMs) >= saveMsMax
  }

  /** Notes a change that the next state will contain. */
  changed(holds: Holds): void {
    if (holdsInOrder.indexOf(holds) >= holdsInOrder.indexOf(this.#unsaved ?? 'nothing')) this.#unsaved = holds
  }

  /** Notes a decision that needs no save of its own, but rests on what this host has learned. */
  decided(): void {
    this.#hasDecided = true
  }

  /** From now on, outputs wait for the changes noted so far. @param state contains them; may be undefined unless `isStale` */
  commit(state: ClusterState | undefined): void {
    this.#next = state ?? this.#next
    if (this.#unsaved === 'ring' || this.#unsaved === 'gossip') this.#awaited.ring = this.#begun + 1
    if (this.#unsaved === 'gossip' || this.#hasDecided) this.#awaited.gossip = this.#awaited.ring
    this.#unsaved = undefined
    this.#hasDecided = false
  }

  /**
   * Acts once the changes that hold this kind of output back are saved, or `all` committed ones. That may be at once.
   * @param name see `Waiting`. An act without a name may be dropped, so its cause has to repeat it or time out
   */
  after(output: 'ring' | 'gossip' | 'all', act: () => void, name?: string): void {
    const save = output === 'all' ? this.#begun + Number(this.#next !== undefined) : this.#awaited[output]
    if (save <= this.#ended) return act()
    const earlier = name === undefined ? undefined : this.#waiting.find(each => each.name === name && each.save === save)
    if (earlier !== undefined) earlier.act = act
    else if (name !== undefined || this.#waiting.length < waitingMax) this.#waiting.push({ save, name, act })
  }

  /** Called after each message, so that all its changes go into one save. */
  proceed(context: AgentContext): void {
    if (this.hangs(context.now()) && !this.#isHangLogged) {
      this.#isHangLogged = true
      context.metrics
        .counter(
          'gossip_saves_hung_total',
          'Saves of the member list that took so long that this host stopped answering other hosts'
        )
        .add()
      context.log.error(
        { limitMs: saveMsMax },
        'this host cannot save the member list in time, and will not answer other hosts until it has been saved: check its disk, or remove the host'
      )
    }
    const state = this.#next
    if (state === undefined || this.#ended < this.#begun) return
    this.#next = undefined
    this.#begun++
    this.#begunMs = context.now()
    const self = context.replyRef<SaveEnded>(0)
    context.resources.clusterFile.save(state, failure => context.signal(self, { kind: 'save-ended', failure }))
  }

  /** @throws {Error} if the save has failed. The agent then starts over from the file, and nothing that waited is sent */
  takeEnd({ failure }: SaveEnded, context: GossipContext): void {
    if (failure !== undefined) throw new Error(failure)
    if (this.#isHangLogged) context.log.info({}, 'this host has saved the member list, and is answering other hosts again')
    this.#isHangLogged = false
    this.#ended++
    const due = this.#waiting.filter(({ save }) => save <= this.#ended)
    this.#waiting = this.#waiting.filter(({ save }) => save > this.#ended)
    for (const { act } of due) act()
  }
}

/** The fields of a row that outlast a restart of its host. Those that place it are among them: the ring changes only with the data. */
export const keptFields = [
  'zone',
  'weight',
  'ticket',
  'removing',
  'dead',
  'replaces',
  'joinsWith',
  'nextWeight',
  'isWaiting',
  'place',
  'planned',
  'plan',
  'healing',
  'isHealed'
] as const satisfies readonly (keyof Member)[]

/** The terms of a row on which rings, their changes and orders depend. Measurements are not among them. */
function termsOf(member: Member): string {
  const { standing, state, dc, seat, version, healing } = member
  const terms = [healing?.afterMs ?? 0, healing?.toTwo, healing?.writeQuorum, healing?.postponement, healing?.disk?.hold?.uid]
  const kept = keptFields.map(field => (field === 'healing' ? terms : member[field]))
  return JSON.stringify([standing, isGone(state), dc, seat, version, kept])
}

/**
 * What the change of a row holds back until it is saved.
 * @param isDecided whether this host has written the row itself
 * @param rows all members
 * @returns undefined if the change needs no save
 */
export function holdsOfRow(
  before: Member | undefined,
  after: Member,
  isDecided: boolean,
  rows: () => readonly Member[]
): Holds | undefined {
  if (before === undefined || termsOf(before) !== termsOf(after)) return isDecided ? 'gossip' : 'ring'
  const isRenewed = before.incarnation !== after.incarnation
  if (after.standing === 'joining') {
    // The epoch includes its attempts, suspicions and arrivals. A restart must not make a suspected one look as if it had all writes.
    const hasReported = (decodeArrived(before) === 'none') !== (decodeArrived(after) === 'none')
    return isRenewed || hasReported || before.state !== after.state ? 'ring' : undefined
  }
  if (!isRenewed) return undefined
  // A new incarnation ends a declared death. Among namesakes, it says which of them has the place.
  const isAtStake = ({ uid, name, state, dead }: Member): boolean =>
    !isGone(state) && ((name === after.name && uid !== after.uid) || dead?.some(death => death.uid === after.uid) === true)
  return rows().some(isAtStake) ? 'ring' : 'nothing'
}

/** They only prove that a host is alive, so they never wait. */
const probeKinds: ReadonlySet<string> = new Set(['gossip-probe', 'gossip-relay', 'gossip-ack', 'gossip-nack'])

/**
 * The one way out of the agent, apart from the ring: see `publish`.
 * @param isOrder whether the current message asks for a change, so that its reply has to wait for the file
 */
export function gatedContext(file: GossipFile, context: AgentContext, isOrder: boolean): GossipContext {
  const { host, thread, resources, log, metrics, correlation } = context
  return {
    host,
    thread,
    resources,
    log,
    metrics,
    correlation,
    now: () => context.now(),
    wallMs: () => context.wallMs(),
    random: () => context.random(),
    replyRef: number => context.replyRef(number),
    after: (delayMs, message) => context.after(delayMs, message),
    cancel: timer => context.cancel(timer),
    send(to, message, budgetMs) {
      if (isOrder && message.kind !== 'refused') file.after('ring', () => context.send(to, message, budgetMs))
      else context.send(to, message, budgetMs)
    },
    signal<T extends Message>(to: Ref<T>, message: T) {
      if (!message.kind.startsWith('gossip-')) return context.signal(to, message)
      if (file.hangs(context.now())) return
      if (file.isOpenFor('gossip')) context.signal(to, message)
      else if (probeKinds.has(message.kind)) context.signal(to, withSuspicionsOnly(message as T & { gist: Gist }))
      else file.after('gossip', () => context.signal(to, message))
    }
  }
}

/** Other news may show an unsaved decision. A suspicion cannot, and its subject has to hear of it in order to refute it. */
function withSuspicionsOnly<T extends { readonly gist: Gist }>(message: T): T {
  return { ...message, gist: { ...message.gist, news: message.gist.news.filter(({ state }) => isDoubted(state)) } }
}
