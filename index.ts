/// <reference types="node" preserve="true" />
import type { Host, HostOptions } from './deploy/host.ts'

/*
 * What applications import from 'carillon'.
 */

/**
 * Run a host in this process: see docs/typescript.md. The host's modules are loaded on the first call, so that a program that is
 * only a client never loads them.
 * @throws {ConfigurationError} a setting is wrong
 * @throws {HostStartError} the data directory is in use, a port is taken, nats-server is missing, etc.: see its `code`
 */
export async function startHost(options?: HostOptions): Promise<Host> {
  const host = await import('./deploy/host.ts')
  return host.startHost(options)
}

export type { Host, HostOptions } from './deploy/host.ts'
export type { HostLogger } from './deploy/configuration/log-output.ts'
export { HostStartError, type HostStartCode } from './deploy/host-start-error.ts'
export { ConfigurationError, type ConfigurationProblem } from './deploy/configuration/configuration-error.ts'
export { connect } from './api/client/client.ts'
export type { ConnectOptions } from './api/client/client-options.ts'
export {
  Store,
  type BucketOptions,
  type ClientSession,
  type Session,
  type SessionOptions,
  type StoreFigures
} from './api/client/store.ts'
export { Bucket } from './api/client/bucket.ts'
export type { BatchOptions, KeyOutcome, Operation, Outcome } from './api/client/batch.ts'
export type { KeysOptions } from './api/client/bucket-ports.ts'
export { ChangeFeed, type ChangesGap, type ChangesOptions, type StoreChange } from './api/client/change-feed.ts'
export type { ApplyOptions, ValueOperation } from './api/client/apply-operation.ts'
export type { MergeFunction, MergeSource } from './api/client/merge-function.ts'
export type { MergeTrial, TrialOptions } from './api/client/merge-trial.ts'
export type { MergeFailure, ResolverOptions } from './api/client/resolvers.ts'
export type { Found, Stored, Version } from './api/client/found.ts'
export type { PutBytesOptions, PutOptions, ReadOptions, WriteOptions } from './api/client/operation-options.ts'
export type { StoreKey } from './api/client/store-key.ts'
export type { Updated, UpdateOptions } from './api/client/update.ts'
export type { EncodedValue, ValueCodec } from './api/client/value-codec.ts'
export type { GapReason, StoreEvent, WatchGap, WatchOptions } from './api/client/watch.ts'
export {
  AlreadyRunning,
  BadRequest,
  CorruptRecord,
  Forbidden,
  InternalError,
  KeyExists,
  NotAllowed,
  NotFound,
  Overloaded,
  PreconditionFailed,
  QuorumUnavailable,
  RateLimited,
  StorageFailed,
  StorageFull,
  StoreError,
  Timeout,
  TooLarge,
  TooManySiblings,
  Unauthorized,
  Unavailable,
  UnsupportedMediaType
} from './api/client/errors.ts'
export type { Fault, FaultCode, FaultFigures } from './model/fault.ts'
export type { Acknowledgement, Receipt, Strength } from './actors/coordinator/coordinator-protocol.ts'
export type { AdminName, AdminReply, AdminRequest } from './ops/operations.ts'
export type { RingView } from './actors/ring/ring-view.ts'
