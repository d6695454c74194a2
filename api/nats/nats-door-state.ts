import type { HostSubscription } from '../../bus/nats/host-connection.ts'
import type { StoreReply } from '../../actors/coordinator/coordinator-protocol.ts'
import { withheldRepeats } from '../../actors/coordinator/peer-threads.ts'
import type { ChangesPulled } from '../../actors/feed/feed-protocol.ts'
import type { BucketTable } from '../../actors/ring/bucket-table.ts'
import type { RingNews } from '../../actors/ring/ring-news.ts'
import { kvOperations, kvOperationWildcard, queueGroup } from '../../bus/subjects/subject.ts'
import type { Access } from '../../model/access/access.ts'
import { Admission, admissionTerms } from '../../model/load/admission.ts'
import type { LoadCounts } from '../../model/busiest/load-counts.ts'
import { Callers } from '../../model/load/callers.ts'
import { CallerQueue, FairQueue } from '../../model/load/fair-queue.ts'
import { InFlightLimit } from '../../model/load/in-flight-limit.ts'
import { RetryBudget } from '../../model/load/retry-budget.ts'
import { WriteOrder } from '../../model/load/write-order.ts'
import type { Fault } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'
import { UnixTimeWarnings } from '../../model/unix-time.ts'
import type { Context } from '../../runtime/actor.ts'
import { IdTable } from '../../runtime/id-table.ts'
import type { Counter } from '../../runtime/metrics/metrics.ts'
import type { ClientLimits } from '../client-limits.ts'
import type { CoordinatorHandle, Routes } from '../requests/routes.ts'
import type { DoorTrace, DoorTraces } from '../door-traces.ts'
import { JobAdmission } from '../jobs/job-admission.ts'
import type { SessionRead } from '../session/session-read.ts'
import { enteredRequests } from '../entered-requests.ts'
import type { DoorConnection, Incoming } from './connection.ts'
import type { KvRequest } from './kv-request.ts'
import type { RequestQueue } from './request-queue.ts'
import { EndpointFigures, type ServiceIdentity, type ServiceVerb } from './service.ts'
import type { Silences } from '../late/silences.ts'

export interface NatsDoorArguments {
  /** Connection in the application account, with the door's own credentials. Its creator closes it. */
  readonly connection: DoorConnection
  readonly cluster: string
  /** First token of the subjects under which requests arrive: see `requestPrefix` of a host. Applications use `cluster`. */
  readonly requestPrefix: string
  readonly version: string
  readonly pairBytesMax: number
  readonly requestTimeoutMs: number
  /** Limits of each client. A request counts towards them until it is answered. */
  readonly limits: ClientLimits
  /** The load of each client, by the inbox of its connection: see `connectionInbox`. */
  readonly clients: LoadCounts
  /** Trace contexts of requests; undefined: they are ignored. */
  readonly traces?: DoorTraces | undefined
  /** Undefined: writes begin however long they were held up. */
  readonly silences?: Silences | undefined
  /** What a user may do; undefined if no user has this name. */
  accessOf?(user: string): Access | undefined
  /** Whether any client may be a user. Default: false. */
  hasUsers?(): boolean
  /** Called when a user is denied access to keys. @param inbox where the client awaits replies */
  refused?(user: string, act: string, inbox: string): void
}

/** Messages to the door, including those that it sends itself. */
export type NatsDoorMessage =
  | StoreReply
  | ChangesPulled
  | RingNews
  /** Requests have arrived. One message stands for all that arrive before it is handled. */
  | { readonly kind: 'asked' }
  | { readonly kind: 'ring-asked'; readonly reply: string }
  | { readonly kind: 'service-asked'; readonly verb: ServiceVerb; readonly reply: string }
  /** The pause before a request's next attempt is over. */
  | { readonly kind: 'retry'; readonly pending: number }
  /** A request for jobs goes on with this one of `jobSteps`. */
  | { readonly kind: 'job-step'; readonly number: number }
  | { readonly kind: 'tick' }
  | { readonly kind: 'renew' }

export type DoorContext = Context<NatsDoorMessage>

/** One request in flight. */
export interface Pending {
  /** Changes with each attempt. */
  correlation: number
  /** Undefined between attempts. */
  coordinator: CoordinatorHandle | undefined
  retries: number
  /** When its latest attempt was sent. */
  attemptMs: number
  /** When the door let it in, and how many were in flight then. */
  readonly sentMs: number
  readonly ahead: number
  /** As how many requests it counts against the in-flight limit, unless it is stuck: see `InFlightLimit.stuckMs`. */
  readonly places: number
  isStuck: boolean
  /** Of its key on the ring. */
  readonly position: number
  /** Its number in `State.writes`; 0 for a get. */
  readonly write: number
  /** The last refusal that was retried only because its caller is quiet. */
  refusal: Fault | undefined
  readonly request: KvRequest
  readonly incoming: Incoming
  readonly deadlineMs: number
  /** Set if the request belongs to a trace. */
  readonly trace: DoorTrace | undefined
  /** For a get of a session: decides whether a reply covers what the session has seen. */
  readonly read?: SessionRead | undefined
  /** Takes the outcome of an operation in a batch, which has no reply of its own. */
  readonly take?: ((outcome: StoreReply, context: DoorContext) => void) | undefined
}

export interface State {
  readonly args: NatsDoorArguments
  readonly identity: ServiceIdentity
  readonly endpoints: Readonly<Record<string, EndpointFigures>>
  readonly queues: RequestQueue[]
  /** Subscriptions of the services convention. */
  readonly subscriptions: HostSubscription[]
  readonly pending: IdTable<Pending>
  /** Requests for changes that wait, by correlation number. */
  readonly pulls: Map<number, { readonly reply: string; readonly untilMs: number }>
  /** Number of requests for jobs that wait or run, and their next steps, which count against the in-flight limit. */
  jobRequests: number
  readonly jobSteps: Map<number, () => void>
  readonly jobAdmission: JobAdmission
  /** For the delays of jobs. The coordinator checks a `ttl`. */
  readonly unixTimes: UnixTimeWarnings
  /** Undefined until the first request for jobs. */
  newJobId: (() => string) | undefined
  /** Admit requests by how long they have waited at the door. Quiet callers are refused only if their own requests pile up. */
  readonly admission: Admission
  readonly quietAdmission: Admission
  readonly inFlightLimit: InFlightLimit
  /** Number of pending requests that are stuck. */
  stuck: number
  /** Whether `places` counts against the in-flight limit, instead of the number of requests. */
  countsSizes: boolean
  /** The `places` of all pending requests that are not stuck. */
  places: number
  /** For requests that a full coordinator has refused. */
  readonly retries: RetryBudget
  readonly withheld: Counter
  /** Counts the requests that the door itself refuses for overload. */
  readonly shed: Counter
  readonly entered: Counter
  /** Numbers the groups of requests that are started together. Those of a group prefer the same coordinators. */
  turn: number
  routes: Routes | undefined
  table: BucketTable
  ringBytes: Uint8Array | undefined
  readonly callers: Callers<CallerQueue<Incoming>>
  /** Requests for keys that wait for room. */
  readonly waiting: FairQueue<Incoming>
  /** When this door or a coordinator last refused a request for overload. */
  refusedMs: number
  /** When a request was last found in flight for longer than `limits.admissionTargetMs`. */
  slowMs: number
  readonly writes: WriteOrder
  /** Requests that found room, or need none: consumers of changes add little load, and would fall behind. */
  readonly admitted: Incoming[]
  /** Whether `asked` is in the mailbox. */
  isWoken: boolean
  correlation: number
  isTicking: boolean
  /** Whether the subscriptions are being ended, which happens while the door drains. */
  leaving: 'no' | 'begun' | 'done'
}

/** Short, so that after an overload the refusals of one burst do not cause those of the next. */
export const alertMs = 500

export function stateOf(args: NatsDoorArguments, context: DoorContext): State {
  const { cluster, version } = args
  const queue = queueGroup(cluster, 'kv')
  const endpoints = Object.fromEntries(
    kvOperations.map(operation => [operation, new EndpointFigures(operation, kvOperationWildcard(cluster, operation), queue)])
  )
  const identity: ServiceIdentity = {
    name: 'carillon',
    // Distinguishes two hosts with the same name, and two incarnations of one door.
    id: `${context.thread.replace('.', '-')}-${Math.floor(context.random() * 0x1_0000_0000).toString(36)}`,
    version: /^\d+\.\d+\.\d+/.test(version) ? version : '0.0.0',
    description: 'A leaderless key-value store',
    metadata: { cluster, host: context.host, thread: context.thread },
    started: new Date(context.wallMs()).toISOString()
  }
  return {
    args,
    identity,
    endpoints,
    queues: [],
    subscriptions: [],
    pending: new IdTable(),
    pulls: new Map(),
    jobRequests: 0,
    jobSteps: new Map(),
    jobAdmission: new JobAdmission(),
    unixTimes: new UnixTimeWarnings(),
    newJobId: undefined,
    admission: new Admission({ ...admissionTerms, alertMs }),
    quietAdmission: new Admission({ ...admissionTerms, alertMs }),
    inFlightLimit: new InFlightLimit(),
    stuck: 0,
    countsSizes: false,
    places: 0,
    retries: new RetryBudget(limits.repeatsPerSuccess, limits.repeatsSavedMax),
    withheld: withheldRepeats(context.metrics),
    shed: context.metrics.counter('requests_refused_total', 'Requests that were refused, by code', { code: 'overloaded' }),
    entered: enteredRequests(context.metrics, 'nats'),
    turn: 1,
    routes: undefined,
    table: {},
    ringBytes: undefined,
    callers: new Callers(() => new CallerQueue()),
    waiting: new FairQueue(),
    refusedMs: Number.NEGATIVE_INFINITY,
    slowMs: Number.NEGATIVE_INFINITY,
    writes: new WriteOrder(),
    admitted: [],
    isWoken: false,
    correlation: 0,
    isTicking: false,
    leaving: 'no'
  }
}
