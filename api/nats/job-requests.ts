import type { Got, QuorumOptions, StoreReply, Written } from '../../actors/coordinator/coordinator-protocol.ts'
import { jobRanges } from '../../model/access/access.ts'
import { type Fault, fault, isFault } from '../../model/fault.ts'
import { errorOf, StoreError } from '../requests/errors.ts'
import { tooManyJobRequests } from '../jobs/job-admission.ts'
import { idSource } from '../jobs/job-records.ts'
import { type JobServicePorts, serveJobRequest } from '../jobs/job-service.ts'
import { jsonType } from '../json-value.ts'
import type { Incoming } from './connection.ts'
import { chargeMore } from './door-callers.ts'
import { begin, nextCorrelation, refuse, silenceRefusal, succeed, userRefusal } from './door-requests.ts'
import { header, textReply } from './kv-reply.ts'
import { type Given, givenBy, type KvAction, nothingGiven, unusedHeaderFault } from './kv-request.ts'
import type { DoorContext, State } from './nats-door-state.ts'
import { sessionHeader } from './session-requests.ts'

/*
 * `<cluster>.kv.jobs.<bucket>`: reads or writes a value with its jobs. The client's code does that with promises. Whatever it
 * wants from the door comes back through the mailbox as a step, so the door still acts only while it handles a message.
 */

export function serveJobs(state: State, incoming: Incoming, context: DoorContext): void {
  const given = termsOf(state, incoming)
  if (isFault(given)) return refuse(state, incoming, given, context)
  const late = silenceRefusal(state, incoming, given.options.timeoutMs, given.lateness)
  if (late !== undefined) return refuse(state, incoming, late, context)
  const end = (answer: () => void): void =>
    addStep(state, context, () => {
      state.jobRequests--
      answer()
    })
  const headers = header('Content-Type', jsonType) + sessionHeader(state, given.session)
  state.jobRequests++
  serveJobRequest(incoming.about!.bucket, incoming.data, portsOf(state, incoming, given, context)).then(
    text => end(() => succeed(state, incoming, textReply(text, headers), context)),
    (error: unknown) =>
      end(() => {
        if (!(error instanceof StoreError)) throw error
        if (error === tooManyJobRequests) state.shed.add()
        refuse(state, incoming, error.fault, context)
      })
  )
}

export function runJobStep({ jobSteps }: State, number: number): void {
  const step = jobSteps.get(number)
  jobSteps.delete(number)
  step?.()
}

function addStep(state: State, context: DoorContext, step: () => void, delayMs = 0): void {
  const message = { kind: 'job-step', number: nextCorrelation(state) } as const
  state.jobSteps.set(message.number, step)
  if (delayMs > 0) context.after(delayMs, message)
  else context.signal(context.replyRef<typeof message>(0), message)
}

/** A subject without a user needs no check of grants: see `userPermissions`. */
function termsOf(state: State, { about, headers, reply }: Incoming): Given | Fault {
  const { user, bucket, key } = about!
  if (key !== undefined)
    return fault('bad_request', 'a request for jobs takes no key in its subject: put the key into the payload')
  for (const keys of jobRanges(bucket)) {
    const why = user === undefined ? undefined : userRefusal(state, { user, reply }, 'jobs', 'write', keys)
    if (why !== undefined) return why
  }
  return headers === undefined ? nothingGiven : (unusedHeaderFault(headers) ?? givenBy(headers, 'jobs'))
}

function portsOf(state: State, incoming: Incoming, given: Given, context: DoorContext): JobServicePorts {
  const { lateness, traceparent, tracestate } = given
  const send = <Reply extends Got | Written>(action: KvAction, options: QuorumOptions, timeoutMs: number) =>
    new Promise<Reply>((resolve, reject) => {
      const take = (reply: StoreReply): void =>
        reply.kind === 'refused' ? reject(errorOf(reply.fault)) : resolve(reply as Reply)
      addStep(state, context, () => {
        const request = { action, options, timeoutMs, lateness, shows: 0, session: undefined, traceparent, tracestate }
        chargeMore(state, incoming, 1, 0, context.recently())
        const why = begin(state, request, { ...incoming, startedMs: context.now() }, context, take)
        if (why !== undefined) reject(errorOf(why))
      })
    })
  return {
    core: {
      view: state.routes?.view,
      get: (key, options, timeoutMs) => send<Got>({ kind: 'get', key }, options, timeoutMs),
      put: (put, options, timeoutMs) => send<Written>({ kind: 'put', ...put }, options, timeoutMs),
      delete: (del, options, timeoutMs) => send<Written>({ kind: 'delete', ...del }, options, timeoutMs)
    },
    admission: state.jobAdmission,
    unixTimes: state.unixTimes,
    log: context.log,
    table: state.table,
    pairBytesMax: state.args.pairBytesMax,
    startedMs: incoming.startedMs,
    timeoutMs: given.options.timeoutMs || state.args.requestTimeoutMs,
    newId: (state.newJobId ??= idSource(
      Array.from({ length: 20 }, () => Math.floor(context.random() * 36).toString(36)).join('')
    )),
    wallMs: () => context.wallMs(),
    nowMs: () => context.now(),
    random: () => context.random(),
    pause: ms => new Promise(resolve => addStep(state, context, resolve, ms))
  }
}
