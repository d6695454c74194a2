/// <reference types="node" preserve="true" />
// This import has to come first.
import { withdrawRequire } from './connection/bundled-require.ts'

/*
 * What applications import from 'carillon/client'. It loads nothing of a host.
 */

withdrawRequire()

export { connect } from './client.ts'
export type { ConnectOptions, TlsOptions } from './client-options.ts'
export {
  Store,
  type BucketOptions,
  type ClientSession,
  type Session,
  type SessionOptions,
  type StoreFigures
} from './store.ts'
export { Bucket, type Properties } from './bucket.ts'
export type { AbortOptions, CallOptions } from '../requests/abort.ts'
export type { BatchOptions, KeyOutcome, Operation, Outcome } from './calls/batch.ts'
export type { PropertyChanges } from '../../model/bucket-properties.ts'
export type { Entry } from './calls/listed-keys.ts'
export type { KeysOptions } from './bucket-ports.ts'
export type { Cleared, ClearOptions, DropOptions } from './calls/clear.ts'
export { ChangeFeed, type ChangesGap, type ChangesOptions, type StoreChange } from './feeds/change-feed.ts'
export type { ApplyOptions, ValueOperation } from './calls/apply-operation.ts'
export type { Incremented, IncrementOptions } from './calls/increment.ts'
export type { TakeOptions } from './calls/take.ts'
export { JobBucket, type JobDeleteOptions, type JobStatus, type JobUpdateOptions } from '../jobs/job-bucket.ts'
export { PermanentFailure } from '../jobs/job-failure.ts'
export type { Job, JobChanges, JobHandlers, JobTime, WorkOptions } from '../jobs/job-options.ts'
export type { JobState } from '../../model/jobs/job-record.ts'
export type { Lock, LockOptions } from './locks/lock.ts'
export type { MergeFunction, MergeSource } from './values/merge-function.ts'
export type { MergeTrial, TrialOptions } from './values/merge-trial.ts'
export type { MergeFailure, ResolverOptions } from './values/resolvers.ts'
export type { Found, Stored, Version } from './values/found.ts'
export type {
  PutBytesOptions,
  PutOptions,
  ReadOptions,
  SetBytesOptions,
  SetOptions,
  TouchOptions,
  Ttl,
  WriteOptions
} from './operation-options.ts'
export type { StoreKey } from './values/store-key.ts'
export type { Updated, UpdateOptions } from './calls/update.ts'
export type { EncodedValue, ValueCodec } from './values/value-codec.ts'
export type { GapReason, StoreEvent, StoreWatch, WatchGap, WatchOptions } from './watches/watch.ts'
export {
  AbortError,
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
} from '../requests/errors.ts'
export type { Fault, FaultCode, FaultFigures } from '../../model/fault.ts'
export type { Acknowledgement, Receipt, Strength } from '../../actors/coordinator/coordinator-protocol.ts'
export type { AdminName, AdminReply, AdminRequest } from '../../ops/operations.ts'
export type { RingView } from '../../actors/ring/ring-view.ts'
