import type { HostReadiness } from '../../actors/membership/host-protocol.ts'
import type { TlsMaterial } from '../../bus/nats/nats-tls.ts'
import type { User, UserTable } from '../../model/access/user-table.ts'
import type { Fault } from '../../model/fault.ts'
import type { HostRoom } from '../../model/load/room-gauge.ts'
import type { PeerConnection } from '../../model/membership/peer-connection.ts'
import type { ThreadLoad } from '../../ops/busiest/thread-load.ts'
import type { ProfileOrder } from '../../ops/profile/thread-profile.ts'
import type { ActorAnswer, NamedOrder } from '../../runtime/inspection/actor-order.ts'
import type { WorkerHost } from '../../runtime/threads/worker-host.ts'
import type { Epoch } from '../../storage/dot-clock.ts'
import type { FoundActors, RecordOrder } from '../inspection/thread-recorder.ts'
import type { Fault as Injection } from './fault-injection.ts'

export type ThreadKind = 'system' | 'data' | 'api'

interface Command<Kind extends ThreadKind, Argument, Answer> {
  readonly to: Kind
  readonly argument: Argument
  readonly answer: Answer
}

/** Commands that set a state. `HostThreads` repeats the latest of each to a thread that has restarted. */
interface Updates {
  /** A renewed certificate. */
  tls: Command<ThreadKind, TlsMaterial, void>
  /** The only users to let in. */
  users: Command<ThreadKind, readonly User[], void>
  /** Whether the disk is too full for writes. */
  room: Command<'data', Readonly<HostRoom>, void>
  /** See `withStall`. */
  stall: Command<'api', string | undefined, void>
  /** Whether other hosts and clients should avoid this one. */
  aside: Command<'system', boolean, void>
  /** Whether the socket of a shared store takes requests. Only for `guestDoorThread`. */
  guests: Command<'data', boolean, void>
  /** Closes the thread's HTTP ports after this many milliseconds. Answers when their requests have finished. */
  drain: Command<'data' | 'api', number, void>
}

/** What the main thread of a host can ask of the others. Each kind of thread has its handlers in `<kind>-thread.ts`. */
interface Commands extends Updates {
  /** The port on which the HTTP door listens. */
  port: Command<'api', undefined, number>
  readiness: Command<'api', undefined, HostReadiness>
  load: Command<'data' | 'api', undefined, ThreadLoad>
  links: Command<'data' | 'api', undefined, readonly PeerConnection[]>
  /** Encrypts under the first of these keys. Answers whether all records use it; undefined without encryption. */
  keys: Command<'data', readonly Uint8Array[], boolean | undefined>
  /** Closes the store. Answers with its last epoch and counter. */
  close: Command<'data', undefined, Epoch | undefined>
  /** See `restateVersion`. */
  version: Command<'system', undefined, boolean>
  /** The users that the doors have accepted. */
  'users-accepted': Command<'system', UserTable, void>
  profile: Command<ThreadKind, ProfileOrder, Uint8Array>
  actor: Command<'system' | 'data', NamedOrder, ActorAnswer | Fault>
  record: Command<'system' | 'data', RecordOrder, FoundActors | undefined>
  /** Ignored unless the host takes faults. */
  fault: Command<ThreadKind, Injection, void>
}

export type UpdateName = keyof Updates
type CommandName = keyof Commands
export type ArgumentOf<Name extends CommandName> = Commands[Name]['argument']
export type AnswerOf<Name extends CommandName> = Commands[Name]['answer']

/** A handler for each command that goes to this kind of thread. */
export type CommandHandlers<Kind extends ThreadKind> = {
  readonly [Name in CommandName as Kind extends Commands[Name]['to'] ? Name : never]: (
    argument: ArgumentOf<Name>
  ) => AnswerOf<Name> | Promise<AnswerOf<Name>>
}

/** @throws as `WorkerHost.command` */
export function sendCommand<Name extends CommandName>(
  thread: WorkerHost,
  name: Name,
  argument: ArgumentOf<Name>,
  timeoutMs?: number
): Promise<AnswerOf<Name>> {
  return thread.command(name, argument, timeoutMs) as Promise<AnswerOf<Name>>
}

/** @returns the `command` method of a thread's program */
export function serveCommands<Kind extends ThreadKind>(kind: Kind, handlers: CommandHandlers<Kind>) {
  return (name: string, argument: unknown): unknown => {
    const handler = (handlers as Partial<Record<string, (argument: unknown) => unknown>>)[name]
    if (handler === undefined) throw new Error(`the ${kind} thread does not support the command ${name}`)
    return handler(argument)
  }
}
