import { addressOf, type Ref, refTo } from '../../bus/bus.ts'
import { backoffMs } from '../../model/backoff.ts'
import type { Fault } from '../../model/fault.ts'
import { type Comparison, completeToMs } from '../../model/repair/comparison.ts'
import type { Behaviour, Context, AnyBehaviour } from '../../runtime/actor.ts'
import { ExchangeMessenger, type MessengerReply } from '../repair/exchange/exchange-messenger.ts'
import { ExchangeRun } from '../repair/exchange/exchange-run.ts'
import { Waiter, type Wake } from '../repair/waiter.ts'
import type { BucketTable } from '../ring/bucket-table.ts'
import { hostNamed, type RingView } from '../ring/ring-view.ts'
import type { SystemResources } from '../ring/system-resources.ts'

/** The supervisor of the checks. */
const supervisor = 'work'
const checksAtOnce = 4
const silenceMs = 10_000
const againMinMs = 200
const againMaxMs = 5_000
const checkShutdownMs = 1_000

/** Timer message for the actor that runs the checks. */
export interface CheckDue {
  readonly kind: 'check'
}

type ChecksContext = Pick<Context<CheckDue>, 'host' | 'now' | 'after' | 'log' | 'incarnation' | 'startChild' | 'stopChild'>

interface SourceCheck {
  running: { readonly id: string; heardMs: number } | undefined
  attempt: number
  dueMs: number
  /** The next run goes on from here. */
  comparison: Comparison | undefined
}

/** Compares the transferred partitions with their sources, until every source has agreed once. */
export class TransferChecks {
  /** By the uid of the source. */
  readonly #left = new Map<number, SourceCheck>()
  #arrival = ''
  #nextId = 1

  /** Number of sources still to be compared. */
  get left(): number {
    return this.#left.size
  }

  /** Stops the current checks and forgets the rest. */
  drop(context: ChecksContext): void {
    for (const check of this.#left.values()) stop(check, context)
    this.#left.clear()
  }

  /** @param sources uids */
  begin(sources: readonly number[], arrival: string, context: ChecksContext): void {
    this.drop(context)
    for (const source of sources) this.#left.set(source, { running: undefined, attempt: 0, dueMs: 0, comparison: undefined })
    this.#arrival = arrival
  }

  /** Starts the next checks, with the ring and the buckets known now. Restarts those that have fallen silent. */
  look(view: RingView | undefined, table: BucketTable, context: ChecksContext): void {
    if (view === undefined) return
    const arrival = this.#arrival
    for (const [source, check] of [...this.#left].slice(0, checksAtOnce)) {
      if (check.running !== undefined) {
        if (context.now() - check.running.heardMs < silenceMs) continue
        context.log.warn({ source, arrival }, 'the check of a transfer has stopped responding: restarting it')
        stop(check, context)
      }
      // If either host has been taken out, the check stays open until a new plan drops it.
      const areMembers = hostNamed(view, context.host) !== undefined && view.hosts.some(({ uid }) => uid === source)
      if (!areMembers || context.now() < check.dueMs) continue
      const id = `${context.incarnation}-${this.#nextId++}`
      const args: TransferCheckArguments = { id, arrival, view, table, source, kept: check.comparison }
      const behaviour = transferCheck as AnyBehaviour
      const spec = {
        type: 'actor',
        name: nameOf(id),
        behaviour,
        args,
        // A restart with the same arguments would lose the progress since then.
        restart: 'temporary',
        shutdownMs: checkShutdownMs
      } as const
      if (context.startChild(supervisor, spec) === undefined) later(check, context)
      else check.running = { id, heardMs: context.now() }
    }
  }

  /** @returns whether a check has completed; the caller then starts the next one, if any are left */
  heard(message: TransferCheckReply, context: ChecksContext): boolean {
    for (const [source, check] of this.#left) {
      if (check.running?.id !== message.id) continue
      check.running.heardMs = context.now()
      check.comparison = message.comparison
      if (message.kind === 'checking') return false
      if (completeToMs(message.comparison) > Number.NEGATIVE_INFINITY) return this.#left.delete(source)
      check.running = undefined
      if (message.isPaused) check.attempt = 0
      later(check, context)
    }
    return false
  }
}

function nameOf(id: string): string {
  return `transfer-check-${id}`
}

function later(check: SourceCheck, context: ChecksContext): void {
  const restMs = backoffMs(++check.attempt, againMinMs, againMaxMs)
  // Half of it is enough for `look`, so a timer that fires a little early still counts.
  check.dueMs = context.now() + restMs / 2
  context.after(restMs, { kind: 'check' })
}

function stop(check: SourceCheck, context: ChecksContext): void {
  if (check.running !== undefined) context.stopChild(supervisor, nameOf(check.running.id))
  check.running = undefined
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
  readonly kept: Comparison | undefined
}

/** Handled by the transfer agent. */
export type TransferCheckReply =
  | { readonly kind: 'checking'; readonly id: string; readonly comparison: Comparison }
  /** A run has ended. `isPaused`: nothing has failed, but it has left passes to the next. */
  | {
      readonly kind: 'checked'
      readonly id: string
      readonly comparison: Comparison
      readonly isPaused: boolean
      readonly pulled: number
    }

type CheckMessage = MessengerReply | Wake | { readonly kind: 'tell' }
type CheckContext = Context<CheckMessage, SystemResources>

interface CheckState {
  readonly args: TransferCheckArguments
  readonly waiter: Waiter<MessengerReply>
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
    const { id, view, table, arrival, source, kept } = args
    const self = hostNamed(view, context.host)
    const peer = view.hosts.find(host => host.uid === source)
    if (self === undefined || peer === undefined) throw new Error(`host ${source} is not in the view of this check`)
    const waiter = new Waiter<MessengerReply>(context)
    const messenger = new ExchangeMessenger(waiter, context, self, peer)
    const keep = (comparison: Comparison): void => context.signal(agentOf(context), { kind: 'checking', id, comparison })
    const run = new ExchangeRun(messenger, { view, table, arrival, kept, keep })
    const state: CheckState = { args, waiter, messenger, run }
    reportRunning(state, context)
    messenger.task.run(run.steps(), why => end(state, why, context))
    return state
  },

  receive: (state, message, context) => (message.kind === 'tell' ? reportRunning(state, context) : state.waiter.receive(message)),
  undelivered: (state, reason) => state.waiter.undelivered(reason),
  summary: ({ args, run, messenger }) => ({ source: args.source, arrival: args.arrival, ...run.figures, bytes: messenger.bytes })
}

function reportRunning({ args, run }: CheckState, context: CheckContext): void {
  context.signal(agentOf(context), { kind: 'checking', id: args.id, comparison: run.comparison })
  context.after(checkRenewMs, { kind: 'tell' })
}

function end({ args, run, messenger }: CheckState, why: Fault | undefined, context: CheckContext): void {
  const facts = { source: args.source, arrival: args.arrival, ...run.figures, bytes: messenger.bytes }
  context.metrics.counter('transfer_checks_total', 'Comparisons with the hosts from which partitions were taken over').add()
  if (why !== undefined) context.log.info({ ...facts, code: why.code }, `repeating the check of a transfer: ${why.detail}`)
  else context.log.debug(facts, 'compared the transferred partitions with their source')
  const isPaused = why === undefined && run.isPaused
  context.signal(agentOf(context), { kind: 'checked', id: args.id, comparison: run.comparison, isPaused, pulled: facts.pulled })
  context.exit('normal')
}

function agentOf(context: CheckContext): Ref<TransferCheckReply> {
  return refTo(addressOf(context.thread, 'transfer-agent'))
}
