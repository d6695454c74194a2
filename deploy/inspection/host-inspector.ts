import type {
  BusiestShown,
  HostConnections,
  HostMessage,
  HostReply,
  ProfilePiece,
  ProfileState,
  HostReadiness
} from '../../actors/membership/host-protocol.ts'
import type { DescribeReach } from '../../actors/membership/reach-protocol.ts'
import type { ScaleOrder } from '../../actors/moves/autoscaler-protocol.ts'
import { addressOf, refTo, threadAddressOf } from '../../bus/bus.ts'
import type { LoadSample } from '../../model/autoscale/load.ts'
import type { HistoryShown } from '../../model/history/figure-history.ts'
import { type Fault, fault, isFault } from '../../model/fault.ts'
import type { LinesFound, LogQuery } from '../../model/log/log-line.ts'
import type { LogLevelsChange, PartLevel } from '../../model/log/part-levels.ts'
import type { MachineFacts } from '../../model/machine-facts.ts'
import type { HostAudit } from '../../ops/audit/host-audit.ts'
import type { TableSpace } from '../disk/table-space.ts'
import type { HostActors } from './host-actors.ts'
import type { HostRecorder } from './host-recorder.ts'
import type { Ref } from '../../bus/bus.ts'
import type { ActorDescription, Behaviour, Context, SupervisorSpec } from '../../runtime/actor.ts'
import type { CrashLoop } from '../../runtime/supervision/crash.ts'
import { isShortage, shortageFault } from '../../model/descriptor-shortage.ts'

/** Functions of the main thread that the inspector uses. They answer in a later turn. */
export interface HostInspection {
  describe(report: (tree: ActorDescription) => void): void
  metrics(): Promise<string>
  /** Reports the latest figures of the host, at most `samplesMax` of each, or only the current ones if `isLive`. */
  history(samplesMax: number, isLive: boolean, report: (shown: HistoryShown) => void): void
  /** What operators did at this host. */
  readonly audit: Pick<HostAudit, 'find' | 'check'>
  /** @returns the levels of all parts */
  logLevels(change: LogLevelsChange): readonly PartLevel[]
  /** Finds lines among the latest ones of the host's log. */
  log(query: LogQuery): LinesFound
  /** Reports how the host is connected to others. @param isWhole if false, only missing connections are reported */
  connections(isWhole: boolean, report: (connections: HostConnections) => void): void
  /** The busiest clients, buckets and keys of the host. */
  busiest(): BusiestShown
  /** Reports whether the host can serve requests, according to its probes. */
  readiness(report: (readiness: HostReadiness) => void): void
  /** The actors that keep crashing. */
  crashLoops(): readonly CrashLoop[]
  /** Whether the disk has no room for new values. */
  lacksRoom(): boolean
  /** See `HostRoom`. */
  blocksPuts(): boolean
  /** Whole seconds since the host started. */
  uptimeSeconds(): number
  /** Facts about the machine: disk, memory, limits. */
  machine(): MachineFacts
  /** Reports the host's load so far. */
  load(report: (sample: LoadSample) => void): void
  /** Requests that hosts are started or removed. @param report receives the reason for a refusal, or undefined on success */
  scale(order: ScaleOrder, report: (why: string | undefined) => void): void
  /** Records when the last good backup began. */
  noteBackup(beganMs: number): Promise<void>
  /** The host has left its cluster or was removed, so it stops cleanly. */
  left(): void
  readonly space: Pick<TableSpace, 'bytes' | 'compact' | 'state'>
  readonly profiles: HostProfiles
  readonly actors: HostActors
  readonly recorder: HostRecorder
}

/** CPU profiles of the host's threads: see `HostProfiler`. */
export interface HostProfiles {
  begin(thread: string, seconds: number): ProfileState | Fault
  state(rowsMax: number): ProfileState | Fault
  piece(id: string, offset: number): ProfilePiece | Fault
}

/** Fields of a description without children, such as the one that is sent if no tree was requested. */
const leafFields = {
  kind: 'host',
  state: 'running',
  restarts: 0,
  mailbox: { length: 0, limit: 0, handled: 0, refused: 0 },
  last_crash: null,
  children: []
} as const

/** Answers requests about the whole host: its threads, their actors and metrics. */
const hostInspector: Behaviour<undefined, HostMessage, undefined, HostInspection> = {
  kind: 'host-inspector',
  start: () => undefined,
  receive(_, message, context) {
    const { host } = context
    switch (message.kind) {
      case 'describe-host':
        if (message.brief === true) return describeBriefly(context, message.replyTo)
        return context.resources.describe(tree => context.send(message.replyTo, { kind: 'host-description', host, tree }))
      case 'collect-metrics':
        return answerLater(context, message, context.resources.metrics(), text => ({ kind: 'host-metrics', host, text }))
      case 'read-history':
        return context.resources.history(message.samplesMax, message.isLive, shown =>
          context.send(message.replyTo, { kind: 'host-history', host, ...shown })
        )
      case 'read-audit':
        return answerLater(context, message, context.resources.audit.find(message.query), found => ({
          kind: 'host-audit',
          host,
          ...found
        }))
      case 'check-audit':
        return answerLater(context, message, context.resources.audit.check(), checked => ({
          kind: 'audit-checked',
          host,
          ...checked
        }))
      case 'change-log-levels':
        return context.send(message.replyTo, { kind: 'log-levels', host, levels: context.resources.logLevels(message) })
      case 'read-log':
        return context.send(message.replyTo, { kind: 'host-log', host, ...context.resources.log(message.query) })
      case 'order-actor':
        return void context.resources.actors
          .answer(message.actor, message.order)
          .then(found =>
            context.send(message.replyTo, isFault(found) ? refused(found) : { kind: 'actor-answer', host, ...found })
          )
      case 'describe-reach':
        return context.send<DescribeReach>(refTo(addressOf(threadAddressOf(host, 'system'), 'gossip-agent')), message)
      case 'describe-connections':
        return context.resources.connections(message.isWhole, connections =>
          context.send(message.replyTo, { kind: 'host-connections', ...connections })
        )
      case 'read-busiest':
        return context.send(message.replyTo, { kind: 'host-busiest', ...context.resources.busiest() })
      case 'begin-recording':
      case 'describe-recording':
      case 'end-recording':
      case 'read-recording':
        return void recordingReply(host, message, context.resources.recorder).then(reply => context.send(message.replyTo, reply))
      case 'describe-machine':
        return context.send(message.replyTo, { kind: 'host-machine', machine: context.resources.machine() })
      case 'begin-compaction':
      case 'describe-compaction':
        return context.send(message.replyTo, compactionReply(host, message, context.resources.space))
      case 'note-backup':
        return void context.resources
          .noteBackup(message.beganMs)
          .then(() => context.send(message.replyTo, { kind: 'backup-noted' }))
      case 'measure-load':
        return reportLoad(context, message.replyTo)
      case 'scale':
        return context.resources.scale(message.order, why =>
          context.send(message.replyTo, why === undefined ? { kind: 'scaled' } : refused(fault('unavailable', why)))
        )
      case 'left':
        return context.resources.left()
      case 'begin-profile':
      case 'describe-profile':
      case 'read-profile':
        return context.send(message.replyTo, profileReply(host, message, context.resources.profiles))
    }
  }
}

function reportLoad(context: Context<HostMessage, HostInspection>, replyTo: Ref<HostReply>): void {
  const { resources } = context
  resources.load(sample => context.send(replyTo, { kind: 'host-load', sample: { files: resources.space.bytes(), ...sample } }))
}

function describeBriefly(context: Context<HostMessage, HostInspection>, replyTo: Ref<HostReply>): void {
  const { host, resources } = context
  const tree: ActorDescription = { ...leafFields, name: host, thread: context.thread, incarnation: context.incarnation }
  const about = {
    host,
    tree,
    data: resources.space.bytes(),
    uptimeSeconds: resources.uptimeSeconds(),
    lacksRoom: resources.lacksRoom(),
    blocksPuts: resources.blocksPuts(),
    crashLoops: resources.crashLoops()
  }
  resources.readiness(readiness => context.send(replyTo, { kind: 'host-description', readiness, ...about }))
}

function answerLater<T>(
  context: Context<HostMessage, HostInspection>,
  { kind, replyTo }: { readonly kind: string; readonly replyTo: Ref<HostReply> },
  answer: Promise<T>,
  replyOf: (answer: T) => HostReply
): void {
  answer.then(
    found => context.send(replyTo, replyOf(found)),
    (error: Error) =>
      context.send(
        replyTo,
        refused(isShortage(error) ? shortageFault : fault('internal', `the request ${kind} failed: ${error.message}`))
      )
  )
}

function compactionReply(
  host: string,
  { kind, packing, divide }: Extract<HostMessage, { kind: `${string}-compaction` }>,
  space: HostInspection['space']
): HostReply {
  const state = kind === 'begin-compaction' ? space.compact({ packing, divide }) : space.state()
  return isFault(state) ? refused(state) : { kind: 'compaction-state', host, ...state }
}

function profileReply(
  host: string,
  message: Extract<HostMessage, { kind: `${string}-profile` }>,
  profiles: HostProfiles
): HostReply {
  if (message.kind === 'begin-profile') return stateReply(host, profiles.begin(message.thread, message.seconds))
  if (message.kind === 'describe-profile') return stateReply(host, profiles.state(message.rowsMax))
  const piece = profiles.piece(message.id, message.offset)
  return isFault(piece) ? refused(piece) : { kind: 'profile-piece', ...piece }
}

async function recordingReply(
  host: string,
  message: Extract<HostMessage, { kind: `${string}-recording` }>,
  recorder: HostRecorder
): Promise<HostReply> {
  if (message.kind === 'read-recording') {
    const piece = recorder.piece(message.id, message.offset)
    return isFault(piece) ? refused(piece) : { kind: 'recording-piece', ...piece }
  }
  const state =
    message.kind === 'begin-recording'
      ? await recorder.begin(message)
      : message.kind === 'end-recording'
        ? await recorder.end(message.discards)
        : recorder.state()
  return isFault(state) ? refused(state) : { kind: 'recording-state', host, ...state }
}

function stateReply(host: string, state: ProfileState | Fault): HostReply {
  return isFault(state) ? refused(state) : { kind: 'profile-state', host, ...state }
}

/** The epoch is empty, since it only matters for replies about data. */
function refused(why: Fault): HostReply {
  return { kind: 'refused', fault: why, epoch: '' }
}

export const mainTree: SupervisorSpec = {
  type: 'supervisor',
  name: 'main',
  strategy: 'one-for-one',
  intensity: 5,
  periodMs: 30_000,
  children: [{ type: 'actor', name: 'host', behaviour: hostInspector }]
}
