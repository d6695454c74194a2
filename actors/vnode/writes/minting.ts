import { type CausalContext, counterSeen, covers, descends, emptyContext, join } from '../../../model/causal-context.ts'
import { clearedIn } from '../../../model/deletes/clearing.ts'
import { isErased } from '../../../model/deletes/erasure.ts'
import { isOfLaterEra, withEra, withoutEra } from '../../../model/versions/era.ts'
import { type Fault, fault } from '../../../model/fault.ts'
import { writeAsFallback } from '../../../model/repair/hint.ts'
import { limits } from '../../../model/limits.ts'
import { applied, nothingToRenew } from '../../../model/mergeable/apply.ts'
import { seenStampOf, withCredibleStamp, withSeenStamp } from '../../../model/versions/seen-stamp.ts'
import {
  contextAfterWrite,
  contextForClient,
  fineStepMs,
  isStampOfTouch,
  keptBy,
  merge,
  mergeBy,
  newest,
  newestFirst,
  renewed,
  type Sibling,
  type Siblings,
  stampAfter,
  write
} from '../../../model/versions/siblings.ts'
import { contextOfBytes, decodeSiblings, soleStampOf } from '../../../model/versions/siblings-codec.ts'
import { plainRecordLength } from '../../../model/versions/value-coding.ts'
import { isPlainVersion } from '../../../model/versions/version-family.ts'
import { wireOfFineSteps } from '../../../model/wire-version.ts'
import type { VnodeContext } from '../shared/store-resources.ts'
import type { Resolver, Write } from '../vnode-protocol.ts'
import type { BusyKeys } from './busy-keys.ts'

/** Size of a key on one replica: its concurrent versions, and the bytes of its record with uncompressed values. */
export interface KeySize {
  readonly versions: number
  readonly bytes: number
  /** How many of the versions do not count. */
  readonly expired?: number
}

export const noSize: KeySize = Object.freeze({ versions: 0, bytes: 0 })

/**
 * Uses the uncompressed size of the values: replicas may store the same value in different forms, but all readers receive the
 * plain one. The many parts that a bucket's former type may have left are no concurrent values.
 * @param recordBytes size of the siblings as stored here
 */
export function sizeOf({ versions }: Siblings, recordBytes: number): KeySize {
  let plain = 0
  for (const version of versions) if (isPlainVersion(version)) plain++
  return { versions: plain, bytes: plainRecordLength(versions, recordBytes) }
}

/** The size that counts against the limits after a write: see `unexpired` of `Write`. */
export function sizeAfter({ unexpired, modifiedMs }: Write, written: Siblings, recordBytes: number): KeySize {
  const size = sizeOf(written, recordBytes)
  if (unexpired === undefined) return size
  const counted = written.versions.filter(isPlainVersion)
  return { ...size, expired: counted.filter(({ expiresMs }) => expiresMs !== 0 && expiresMs <= modifiedMs).length }
}

/**
 * The fault for a write that would take the key over its limits. A write that makes the key smaller is always accepted.
 * Replicas that were cut off from each other may exceed the limits together, and clients must be able to resolve such a key.
 */
export function roomFault(before: KeySize, after: KeySize): Fault | undefined {
  const remedy = 'read it and write a merged value with the context of that read, or delete it'
  if (after.versions - (after.expired ?? 0) > limits.siblingsMax && after.versions > before.versions) {
    const detail = `the key has reached its limit of ${limits.siblingsMax} concurrent values: ${remedy}`
    return fault('too_many_siblings', detail, { limit: limits.siblingsMax, size: before.versions, outcome: 'refused' })
  }
  if (after.bytes > limits.keyRecordBytesMax && after.bytes > before.bytes) {
    const detail = `the key would be ${after.bytes} bytes in ${after.versions} concurrent values, over the limit of ${limits.keyRecordBytesMax}: ${remedy}`
    return fault('too_many_siblings', detail, { limit: limits.keyRecordBytesMax, size: after.bytes, outcome: 'refused' })
  }
  return undefined
}

/**
 * Whether only the first owner may add versions to the key, so that concurrent writes on several hosts cannot exceed its limits.
 */
export function isCrowded(before: KeySize, after: KeySize): boolean {
  return (
    after.versions > before.versions &&
    before.versions > 0 &&
    (after.versions > limits.siblingsMax / 8 || after.bytes > limits.keyRecordBytesMax / 8)
  )
}

/**
 * Timestamp for a new version. In a last-write-wins bucket it is later than any that this replica or the client has seen, so that
 * the later write wins even if the hosts' clocks differ.
 */
export function mintedStampOf(message: Write, known: Siblings, busyKeys: BusyKeys, context: VnodeContext): number {
  const { key, modifiedMs, rivalMs = -1 } = message
  // An erasure, a touch and a clear have to lose against later writes, and so take their stamps from the value that they replace.
  const isDerived = isErased(message) || message.renews !== undefined || message.clears !== undefined
  if (message.resolver !== 'last-write-wins' || isDerived) return modifiedMs
  const heldMs = newest(known)?.modifiedMs ?? -1
  const pastMs = Math.max(heldMs, rivalMs, unknownStampOf(message, known, heldMs))
  const wallMs = Math.floor(modifiedMs)
  return allowsFineSteps(context)
    ? busyKeys.takeStamp(key, { pastMs, wallMs, isDelete: message.tombstone }, context.now())
    : Math.max(wallMs, stampAfter(pastMs, 1))
}

/** The latest stamp that the client has seen; -1 if this replica holds that version or a later one. */
function unknownStampOf({ context = emptyContext, modifiedMs }: Write, known: Siblings, heldMs: number): number {
  const seenMs = seenStampOf(withCredibleStamp(context, modifiedMs))
  // A context rounds its stamp up. If that counted each time, a busy key would still gain a millisecond with each write.
  return seenMs === 0 || (seenMs <= Math.ceil(heldMs) && descends(known.context, context)) ? -1 : seenMs
}

/** An owner of an earlier release would have each write with a fine step stamped again. */
export function allowsFineSteps({ resources }: VnodeContext): boolean {
  return resources.shared.ring.wire >= wireOfFineSteps
}

/**
 * After a merge, finds a version that the sender has to reckon with: one that it has not seen and that stays as a sibling, or one
 * that its stamp has to exceed if the last write wins.
 * @param mayBeFine see `allowsFineSteps`
 * @returns its timestamp; undefined if there is none
 */
export function rivalStampOf(
  before: Uint8Array | undefined,
  merged: Uint8Array,
  incoming: Uint8Array,
  resolver: Resolver,
  mayBeFine: boolean
): number | undefined {
  if (before === undefined) return undefined
  if (resolver === 'last-write-wins') {
    // The usual case needs no decoding: the write is a step later.
    if (isStepLater(soleStampOf(incoming), soleStampOf(before), mayBeFine)) return undefined
    return stampToExceed(decodeSiblings(before), decodeSiblings(incoming), mayBeFine)
  }
  if (merged === incoming) return undefined
  const { versions } = decodeSiblings(merged)
  const seen = contextOfBytes(incoming)
  return versions.length < 2 ? undefined : versions.find(({ vnode, counter }) => !covers(seen, vnode, counter))?.modifiedMs
}

/** The step that a write has taken. Only that of a busy key has a fraction in its stamp. */
function stepOf(writtenMs: number, mayBeFine: boolean): number {
  return mayBeFine && !Number.isInteger(writtenMs) ? fineStepMs : 1
}

function isStepLater(writtenMs: number, heldMs: number, mayBeFine: boolean): boolean {
  return Math.floor(heldMs) < Math.floor(writtenMs) || heldMs + stepOf(writtenMs, mayBeFine) <= writtenMs
}

/**
 * A write has to be a step later than the version that it meets, even if it replaces that. Otherwise the copy that a touch makes of
 * that version would win, and so would the tombstone of its erasure.
 */
function stampToExceed(ours: Siblings, theirs: Siblings, mayBeFine: boolean): number | undefined {
  const [held, received] = [newest(ours), newest(theirs)]
  if (held === undefined || received === undefined) return undefined
  // A repair has brought the write first. If that replaced a version that the write has not seen, the two may have tied.
  if (held.vnode === received.vnode && held.counter === received.counter)
    return isStampOfTouch(held.modifiedMs) || descends(theirs.context, ours.context) ? undefined : held.modifiedMs
  if (newestFirst(held, received) < 0) return held.modifiedMs
  if (isStampOfTouch(received.modifiedMs) || isStepLater(received.modifiedMs, held.modifiedMs, mayBeFine)) return undefined
  // The loser of a tie may be made again as well, and the two must not tie once more.
  return held.modifiedMs + stepOf(received.modifiedMs, mayBeFine)
}

export const timeIsUp = fault('timeout', 'the request timed out before the write could start: try again', { outcome: 'refused' })
const forgottenDots = fault(
  'unavailable',
  'this host has lost track of a write that it made to the key earlier, and is renewing its write identity: try again',
  { outcome: 'refused' }
)
const unknownDots = fault(
  'bad_request',
  'the context refers to writes that this host never made: read the key again and send the context of that read',
  { outcome: 'refused' }
)

/** What a write has read from a quorum, and merges into this replica. */
export function quorumRecordOf({ update, counting, renews, unexpired }: Write): Siblings | undefined {
  return update?.known ?? counting?.known ?? renews ?? unexpired
}

export function withQuorumRecord(message: Write, known: Siblings): Write {
  const { update, counting, renews } = message
  if (counting !== undefined) return { ...message, counting: { ...counting, known } }
  if (update !== undefined) return { ...message, update: { ...update, known } }
  return renews === undefined ? { ...message, unexpired: known } : { ...message, renews: known }
}

/**
 * Adds the version of a write to what this replica holds, as an owner or as a fallback.
 * @param hasNoGaps see `write`
 */
export function withVersion(
  message: Write,
  local: Siblings,
  sibling: Sibling,
  hasNoGaps: boolean,
  context: VnodeContext
): Siblings | Fault {
  const written = recordAfter(message, local, sibling, hasNoGaps, context)
  if ('code' in written || message.resolver !== 'last-write-wins' || message.update !== undefined) return written
  return { context: withSeenStamp(written.context, newest(written)!.modifiedMs), versions: written.versions }
}

function recordAfter(
  message: Write,
  local: Siblings,
  sibling: Sibling,
  hasNoGaps: boolean,
  context: VnodeContext
): Siblings | Fault {
  const { vnode, counter } = sibling
  const seen = withCredibleStamp(withoutEra(message.context ?? emptyContext), message.modifiedMs)
  if (counterSeen(seen, vnode) >= counter || counterSeen(local.context, vnode) >= counter) {
    // A client can forge a context, but not a version. This one is from a run that the directory has forgotten.
    if (!local.versions.some(version => version.vnode === vnode && version.counter >= counter)) return unknownDots
    context.resources.dots.discard()
    return forgottenDots
  }
  if (message.renews !== undefined)
    return (
      renewed(
        inEra(mergeBy(message.resolver, local, message.renews), message),
        sibling,
        message.resolver,
        context.wallMs(),
        hasNoGaps
      ) ?? nothingToRenew
    )
  const isOutdated = message.isSetImplied === true && isOfLaterEra(local.context, message.era)
  const replaced = message.replacesAll === true && !isOutdated ? join(local.context, seen) : seen
  const add = message.fallbackFor === undefined ? write : writeAsFallback
  if (message.clears !== undefined) {
    const { seen: cleared, modifiedMs } = clearedIn(local, message.clears, message.modifiedMs)
    return keptBy(message.resolver, add(local, cleared, { ...sibling, modifiedMs }, hasNoGaps))
  }
  const kept = message.unexpired === undefined ? local : merge(local, message.unexpired)
  if (message.update === undefined)
    return keptBy(message.resolver, add(inEra(kept, message), replaced, afterRemains(sibling, kept), hasNoGaps))
  const { dots } = context.resources
  const { modifiedMs, expiresMs } = sibling
  return applied(local, message.update, {
    vnode,
    hasNoGaps,
    next: () => dots.next(),
    nowMs: context.wallMs(),
    modifiedMs,
    expiresMs
  })
}

function inEra(record: Siblings, { era }: Write): Siblings {
  const context = withEra(record.context, era)
  return context === record.context ? record : { context, versions: record.versions }
}

/** Stamps a value later than what the bucket's former type has left in its record, which would otherwise hide it. */
function afterRemains(sibling: Sibling, known: Siblings): Sibling {
  if (sibling.tombstone || known.versions.every(isPlainVersion)) return sibling
  return { ...sibling, modifiedMs: Math.max(sibling.modifiedMs, Math.floor(newest(known)!.modifiedMs) + 1) }
}

/** The context for the reply to a write. One that covers a touch must also cover the values that it renewed. */
export function writtenContext({ update, renews, context }: Write, written: Siblings, dot: Sibling): CausalContext {
  return (update ?? renews) === undefined ? contextAfterWrite(written, context ?? emptyContext, dot) : contextForClient(written)
}
