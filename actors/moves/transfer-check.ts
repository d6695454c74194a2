import { addressOf, type Ref, refTo } from '../../bus/bus.ts'
import type { Fault } from '../../model/fault.ts'
import type { Behaviour, Context, AnyBehaviour } from '../../runtime/actor.ts'
import { ExchangeMessenger, type MessengerMessage } from '../repair/exchange-messenger.ts'
import { ExchangeRun } from '../repair/exchange-run.ts'
import type { BucketTable } from '../ring/bucket-table.ts'
import { hostNamed, type RingView } from '../ring/ring-view.ts'
import type { SystemResources } from '../ring/system-resources.ts'

/** The supervisor of the checks. */
const supervisor = 'work'
const silenceMs = 10_000
const againMinMs = 200
const againMaxMs = 5_000
const checkShutdownMs = 1_000

/** Timer message for the actor that runs the checks. */
export interface CheckDue {
  readonly kind: 'check'
}

type ChecksContext = Pick<Context<CheckDue>, 'now' | 'after' | 'log' | 'incarnation' | 'startChild' | 'stopChild'>

/** Compares the transferred partitions with each source, one after the other, until every source has agreed once. */
export class TransferChecks {
  #left: number[] = []
  #arrival = ''
  #running: { readonly id: string; readonly name: string; heardMs: number } | undefined
  #nextId = 1
  #attempt = 0

  /** Number of sources still to be compared. */
  get left(): number {
    return this.#left.length
  }

  /** Stops the current check and forgets the rest. */
  drop(context: ChecksContext): void {
    this.#stop(context)
    this.#left = []
    this.#attempt = 0
  }

  /** @param sources uids, without duplicates */
  begin(sources: readonly number[], arrival: string, context: ChecksContext): void {
    this.drop(context)
    this.#left = [...sources]
    this.#arrival = arrival
  }

  /** Starts the next check, with the ring and the buckets known now. Restarts a check that has fallen silent. */
  look(view: RingView | undefined, table: BucketTable, context: ChecksContext): void {
    const [source] = this.#left
    if (source === undefined || view === undefined) return
    if (this.#running !== undefined) {
      if (context.now() - this.#running.heardMs < silenceMs) return
      context.log.warn({ source, arrival: this.#arrival }, 'the check of a transfer has fallen silent: restarting it')
      this.#stop(context)
    }
    const id = `${context.incarnation}-${this.#nextId++}`
    const name = `transfer-check-${id}`
    const args: TransferCheckArguments = { id, arrival: this.#arrival, view, table, source }
    const behaviour = transferCheck as AnyBehaviour
    const spec = { type: 'actor', name, behaviour, args, restart: 'transient', shutdownMs: checkShutdownMs } as const
    if (context.startChild(supervisor, spec) === undefined) return this.#later(context)
    this.#running = { id, name, heardMs: context.now() }
  }

  /** @returns whether a check has completed; the caller then starts the next one, if any are left */
  heard(message: TransferCheckReply, context: ChecksContext): boolean {
    const running = this.#running
    if (running === undefined || message.id !== running.id) return false
    running.heardMs = context.now()
    if (message.kind === 'checking') return false
    this.#running = undefined
    if (message.again) {
      this.#attempt++
      this.#later(context)
      return false
    }
    this.#attempt = 0
    this.#left.shift()
    return true
  }

  #later(context: ChecksContext): void {
    context.after(Math.min(againMinMs * 2 ** Math.min(this.#attempt, 16), againMaxMs), { kind: 'check' })
  }

  #stop(context: ChecksContext): void {
    if (this.#running !== undefined) context.stopChild(supervisor, this.#running.name)
    this.#running = undefined
  }
}

export interface TransferCheckArguments {
  /** Unique for each check. */
  readonly id: string
  /** The future ring, see `arrivalOf`. */
  readonly arrival: string
  readonly view: RingView
  readonly table: BucketTable
  /** Uid of the host from which partitions were taken over. */
  readonly source: number
}

/** Handled by the transfer agent. */
export type TransferCheckReply =
  | { readonly kind: 'checking'; readonly id: string }
  /** The check has ended. `again`: some partitions could not be compared or repaired. */
  | { readonly kind: 'checked'; readonly id: string; readonly again: boolean; readonly pulled: number }

type CheckMessage = MessengerMessage | { readonly kind: 'tell' }
type CheckContext = Context<CheckMessage, SystemResources>

interface CheckState {
  readonly args: TransferCheckArguments
  readonly messenger: ExchangeMessenger
  readonly run: ExchangeRun
}

/** A running check reports to the transfer agent at least this often. */
export const checkRenewMs = 2_000

/**
 * Compares the Merkle trees of all partitions that this host has taken over from another, before clients read them here.
 * Differences are repaired. A partition is thus handed over only if its roots are equal, or every differing key has been
 * handled.
 */
export const transferCheck: Behaviour<CheckState, CheckMessage, TransferCheckArguments, SystemResources> = {
  kind: 'transfer-check',

  start(args, context) {
    const { view, table, arrival, source } = args
    const self = hostNamed(view, context.host)
    const peer = view.hosts.find(host => host.uid === source)
    if (self === undefined || peer === undefined) throw new Error(`host ${source} is not in the view of this check`)
    const messenger = new ExchangeMessenger(context, peer, (again, why) => end(state, again, why, context))
    const run = new ExchangeRun(messenger, { view, table, self, peer, arrival })
    const state: CheckState = { args, messenger, run }
    reportRunning(state, context)
    run.begin()
    return state
  },

  receive: (state, message, context) =>
    message.kind === 'tell' ? reportRunning(state, context) : state.messenger.receive(message),
  undelivered: state => state.messenger.undelivered(),
  summary: ({ args, run, messenger }) => ({ source: args.source, arrival: args.arrival, ...run.figures, bytes: messenger.bytes })
}

function reportRunning({ args }: CheckState, context: CheckContext): void {
  context.signal(agentOf(context), { kind: 'checking', id: args.id })
  context.after(checkRenewMs, { kind: 'tell' })
}

function end({ args, run, messenger }: CheckState, again: boolean, why: Fault | undefined, context: CheckContext): void {
  const facts = { source: args.source, arrival: args.arrival, ...run.figures, bytes: messenger.bytes }
  context.metrics.counter('transfer_checks_total', 'Comparisons with the hosts from which partitions were taken over').add()
  if (why !== undefined) context.log.info({ ...facts, code: why.code }, `repeating the check of a transfer: ${why.detail}`)
  else context.log.info(facts, 'compared the transferred partitions with their source')
  context.signal(agentOf(context), { kind: 'checked', id: args.id, again, pulled: facts.pulled })
  context.exit('normal')
}

function agentOf(context: CheckContext): Ref<TransferCheckReply> {
  return refTo(addressOf(context.thread, 'transfer-agent'))
}
