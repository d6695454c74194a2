/**
 * The rules of a write without votes: its stages, what follows each event, and what a failure tells the client. `PutOperation`
 * carries them out. A list takes only the way from `minting` to `acknowledged`, and leaves any other event to an operation.
 */
import { assert } from '../../../model/assertion.ts'
import type { Fault } from '../../../model/fault.ts'

/**
 * The stages in which the client waits for this attempt.
 * - `preparing`: no vnode has been asked to write. Some writes read from a quorum first
 * - `minting`: this host's vnode has been asked to make the version
 * - `replicating`: the version exists, and has been sent to the other replicas
 */
export type OpenStage = 'preparing' | 'minting' | 'replicating'

/**
 * The ways in which a write starts over. This attempt ends, and the next one answers the client.
 * - `forwarding`: the first owner gets the request
 * - `rechecking`: the key is read again, and the condition is checked against that
 * - `making-room`: the owners are asked which values have expired, and the write is made without those
 * - `restamping`: the write is made again, with a later stamp than its rival's
 * - `reading`: a set reads from a quorum after all, and replaces what it finds
 */
export type Restart = 'forwarding' | 'rechecking' | 'making-room' | 'restamping' | 'reading'

/** Once it is `acknowledged` or `failed`, the client has its reply. The attempt still finds fallbacks for owners that fail. */
export type PutStage = OpenStage | Restart | 'acknowledged' | 'failed'

/**
 * - `asked`, `minted`: the vnode was sent the write, and has made the version
 * - `crowded`: the key is growing towards its limits, or is being counted, and only its first owner may make this write
 * - `changed`: the condition does not hold at the vnode
 * - `full`: the key has reached its limit of versions or bytes
 * - `rival`: an owner holds a version that the write has not seen, or whose stamp it does not exceed
 * - `met`, `met-sloppily`: the quorum is met by owners, or only with fallbacks
 * - `fault`: the vnode has refused for another reason, the quorum is out of reach, or time is up
 */
export type PutEvent = 'asked' | 'minted' | 'crowded' | 'changed' | 'full' | 'rival' | 'met' | 'met-sloppily' | 'fault'

/** What is known when an attempt begins. */
export interface PutFacts {
  /** An earlier attempt has sent a version. */
  readonly hasWritten: boolean
  /** An earlier attempt has found the key full, or the write replaces all versions and so gains nothing from making room. */
  readonly hasMadeRoom: boolean
  /** Number of earlier attempts that lost by their stamp. */
  readonly restamps: number
  /** The write rests on a read that it can repeat. */
  readonly mayRecheck: boolean
  /** The last write wins, and this one has to. A touch or a clear has to lose against any later write instead. */
  readonly mustWin: boolean
  /** It is a set that has not read, and relies on the owners to report what it has missed. */
  readonly isUnreadSet: boolean
}

/** A write that loses more often than this loses to concurrent writes, any of which may win. */
export const restampsMax = 4

/** An event that is missing cannot occur in that stage. */
const steps: Record<OpenStage, Partial<Record<PutEvent, (facts: PutFacts) => PutStage>>> = {
  preparing: {
    asked: () => 'minting',
    fault: () => 'failed'
  },
  minting: {
    minted: () => 'replicating',
    // If several owners added versions at once, their merge could exceed the key's limits. For counts, see `racesCounts`.
    crowded: () => 'forwarding',
    // Another write came between the read and the vnode. The client's condition may hold for that one too.
    changed: ({ mayRecheck }) => (mayRecheck ? 'rechecking' : 'failed'),
    // Expired values stay while a host is down, and must not keep the key full.
    full: ({ hasMadeRoom, hasWritten }) => (hasMadeRoom || hasWritten ? 'failed' : 'making-room'),
    fault: () => 'failed'
  },
  replicating: {
    // The rival may have been acknowledged before this write began, by a quorum without this host.
    rival: ({ mustWin, restamps, isUnreadSet }) => {
      if (mustWin && restamps < restampsMax) return 'restamping'
      return isUnreadSet ? 'reading' : 'replicating'
    },
    met: () => 'acknowledged',
    // A fallback knows nothing of what the owners hold, so it reports no rival.
    'met-sloppily': ({ isUnreadSet }) => (isUnreadSet ? 'reading' : 'acknowledged'),
    fault: () => 'failed'
  }
}

export function isOpen(stage: PutStage): stage is OpenStage {
  return stage === 'preparing' || stage === 'minting' || stage === 'replicating'
}

export function stageAfter(stage: OpenStage, event: PutEvent, facts: PutFacts): PutStage {
  const next = steps[stage][event]?.(facts)
  assert(next !== undefined, 'a write is asked for, minted and replicated in this order')
  // These may pass the request to another host, which would tell the client that a failure had no effect.
  const mayLeaveHost = next === 'forwarding' || next === 'rechecking' || next === 'making-room'
  assert(!mayLeaveHost || !facts.hasWritten, 'a request that has sent a version stays on its host')
  return next
}

/** What it means that the vnode has made no version. */
export function eventOfRefusal({ code }: Fault): PutEvent {
  if (code === 'precondition_failed' || code === 'key_exists') return 'changed'
  return code === 'too_many_siblings' ? 'full' : 'fault'
}

/** The fault for the client of a write that fails in this stage. It is `refused` only if no replica has a version, or ever will. */
export function withOutcome(why: Fault, stage: OpenStage, hasWritten: boolean): Fault {
  // The vnode may still have the write in its mailbox, or its disk may have kept it in spite of an error.
  const mayBeMinted = stage === 'minting' && (why.code === 'timeout' || why.outcome === 'indeterminate')
  return { ...why, outcome: hasWritten || stage === 'replicating' || mayBeMinted ? 'indeterminate' : 'refused' }
}
