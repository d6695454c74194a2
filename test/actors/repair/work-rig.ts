import { endWork, renewLease } from '../../../actors/repair/work/worker.ts'
import {
  type WorkArguments,
  type WorkItem,
  type WorkMessage,
  type WorkReply,
  workRenewMs
} from '../../../actors/repair/work/work-protocol.ts'
import { addressOf, refTo, threadAddressOf } from '../../../bus/bus.ts'
import type { WorkKind } from '../../../model/repair/work-kinds.ts'
import type { Behaviour, SupervisorSpec } from '../../../runtime/actor.ts'
import type { SimulatedCluster } from '../../../simulation/cluster/simulated-cluster.ts'

/** How a test worker behaves in one run. */
export type Conduct =
  /** Renews its lease for `forMs`, then reports the work as done. */
  | { readonly does: 'work'; readonly forMs: number; readonly again?: boolean }
  /** Keeps running, but no longer renews its lease. */
  | { readonly does: 'hang' }
  /** Throws after `afterMs`. */
  | { readonly does: 'throw'; readonly afterMs: number; readonly times: number }
  | { readonly does: 'throw-at-start' }

export interface Run {
  readonly host: string
  readonly job: string
  readonly fence: number
  readonly incarnation: number
  readonly startMs: number
  endMs: number | undefined
  end: string
}

type WorkerMessage = WorkReply | { readonly kind: 'renew' } | { readonly kind: 'end' } | { readonly kind: 'crash' }

interface WorkerState {
  readonly run: Run
  readonly args: WorkArguments
  readonly conduct: Conduct
  renewals: number
}

/**
 * @param conductOf decides how each run behaves
 * @param runs each run is added here when it starts
 */
export function testWorker(conductOf: (run: Run) => Conduct, runs: Run[]): Behaviour<WorkerState, WorkerMessage, WorkArguments> {
  return {
    kind: 'test-worker',
    start(args, context) {
      const { job, fence } = args
      const run: Run = {
        host: context.host,
        job,
        fence,
        incarnation: context.incarnation,
        startMs: context.now(),
        endMs: undefined,
        end: ''
      }
      const conduct = conductOf(run)
      runs.push(run)
      if (conduct.does === 'throw-at-start') throw new Error('the worker failed to start')
      renewLease(args, { keys: 0 }, 0, context)
      if (conduct.does === 'work') context.after(conduct.forMs, { kind: 'end' })
      if (conduct.does === 'throw') context.after(conduct.afterMs, { kind: conduct.times > 0 ? 'crash' : 'end' })
      context.after(workRenewMs, { kind: 'renew' })
      return { run, args, conduct, renewals: 0 }
    },
    receive(state, message, context) {
      switch (message.kind) {
        case 'renew':
          if (state.conduct.does === 'hang') return
          state.renewals++
          renewLease(state.args, { keys: state.renewals }, 0, context)
          context.after(workRenewMs, { kind: 'renew' })
          return
        case 'end':
          state.run.end = 'done'
          return endWork(
            state,
            { keys: 10 },
            state.conduct.does === 'work' && state.conduct.again === true ? 'again' : 'done',
            context
          )
        case 'crash':
          throw new Error('the worker crashed on purpose')
        case 'lapsed':
          state.run.end = 'lapsed'
          return context.exit('normal')
        default:
      }
    },
    stop(state, reason, context) {
      state.run.endMs = context.now()
      if (state.run.end === '') state.run.end = reason instanceof Error ? reason.message : reason
    },
    summary: ({ args: { job, fence }, renewals }) => ({ job, fence, renewals })
  }
}

interface WorkRequest {
  readonly host: string
  readonly run: readonly WorkKind[] | undefined
  answer: readonly WorkItem[] | undefined
}

const requester: Behaviour<WorkRequest, WorkReply, undefined, WorkRequest> = {
  kind: 'requester',
  start(_, context) {
    const { host, run } = context.resources
    const keeper = refTo<WorkMessage>(addressOf(threadAddressOf(host, 'system'), 'work-keeper'))
    const replyTo = context.replyRef<WorkReply>(0)
    const message: WorkMessage = run === undefined ? { kind: 'describe-work', replyTo } : { kind: 'run', kinds: run, replyTo }
    context.send(keeper, message, 1_000)
    return context.resources
  },
  receive(state, message) {
    if (message.kind === 'work') state.answer = message.items
  }
}

const requesterTree: SupervisorSpec = {
  type: 'supervisor',
  name: 'root',
  strategy: 'one-for-one',
  intensity: 0,
  periodMs: 1_000,
  children: [{ type: 'actor', name: 'requester', behaviour: requester }]
}

let requesters = 0

/** The work of a host, as its work keeper lists it. @param run kinds of work to start at once */
export function workOf(cluster: SimulatedCluster, host: string, run?: readonly WorkKind[]): readonly WorkItem[] {
  const request: WorkRequest = { host, run, answer: undefined }
  cluster.client(`requester-${++requesters}`, request).start(requesterTree)
  cluster.clock.advance(500)
  if (request.answer === undefined) throw new Error(`the work keeper of ${host} did not answer`)
  return request.answer
}

/** Runs of the same job on the same host that overlap in time. */
export function overlaps(runs: readonly Run[]): string[] {
  const found: string[] = []
  for (const [index, run] of runs.entries()) {
    for (const other of runs.slice(index + 1)) {
      if (other.host !== run.host || other.job !== run.job) continue
      if (run.endMs === undefined || other.startMs < run.endMs)
        found.push(`${run.job} ${run.fence}, ${other.fence} at ${other.startMs}`)
    }
  }
  return found
}
