import type { CausalContext } from '../../../model/causal-context.ts'
import { withoutBallot } from '../../../model/consistent/ballot.ts'
import { shownContext, shownDigest, shownRecord } from '../../../model/consistent/shown-value.ts'
import type { Fault } from '../../../model/fault.ts'
import type { Sibling } from '../../../model/versions/siblings.ts'
import { encodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { plainType } from '../../../model/versions/value-coding.ts'
import { wireOfWrittenEtags } from '../../../model/wire-version.ts'
import type { Accepted, Got, Written } from '../coordinator-protocol.ts'
import { answer, type CoordinatorContext, type CoordinatorState, receiptOf } from '../coordinator-state.ts'
import type { DecidedRequest, Effect } from './decided-request.ts'
import { endedRequest, noteEnded, refuseRequest } from '../tracing/ended-request.ts'
import type { ReplicaSlots } from '../replica-slots.ts'
import type { RequestPart } from '../tracing/request-spans.ts'

const nothing = new Uint8Array(0)

/**
 * Answers a request that the owners have decided.
 * @param slots the replicas of the last round of votes
 * @param parts the reads and writes that were made for the request
 */
export function answerEffect(
  { decided, value, isChange, isExpired, refusal }: Effect,
  slots: ReplicaSlots,
  parts: readonly RequestPart[],
  state: CoordinatorState,
  context: CoordinatorContext
): void {
  if (refusal !== undefined) return refuseDecided(decided, refusal, parts, state, context)
  const { request, startedMs, progress } = decided
  release(decided, state)
  const epoch = state.ring?.view.epoch ?? ''
  const answered = slots.present.acknowledgements
  const acks = request.options.receipt === true ? slots.counted() : undefined
  const receipt = acks && receiptOf('strong', slots.present.needed, acks, 'flushed', epoch, context)
  const seen = shownContext(value)
  const hasEtag = request.kind === 'put' && isChange && state.ring!.wire >= wireOfWrittenEtags
  const digest = hasEtag ? shownDigest(value!) : undefined
  const expires = value !== undefined && !value.tombstone && value.expiresMs !== 0
  const counted = decided.count === undefined ? undefined : value
  const reply: Got | Written =
    request.kind === 'get'
      ? {
          kind: 'got',
          siblings: encodedValue(value),
          strength: 'strong',
          answered,
          epoch,
          receipt,
          isExpired: expires ? isExpired : undefined
        }
      : {
          kind: 'written',
          context: seen,
          strength: 'strong',
          answered,
          epoch,
          receipt,
          digest,
          value: counted?.value,
          expiresMs: counted?.expiresMs
        }
  answer(request.replyTo, reply, state, context)
  if (decided.erasesByMs !== undefined) return
  const nowMs = context.now()
  state.figures[request.kind === 'get' ? 'get' : 'put'].record((nowMs - startedMs) / 1000)
  const ms = nowMs - progress.begunMs
  if (ms >= state.slow.fromMs || progress.trace !== undefined)
    noteEnded(endedRequest(request, { ...progress, parts: [...parts] }), ms, state, context)
  if (request.kind === 'delete') state.figures.deleted.add()
  if (isChange) publish(decided, value!, seen, state, context)
}

function encodedValue(value: Sibling | undefined): Uint8Array {
  return value === undefined ? nothing : encodeSiblings(shownRecord(value))
}

export function refuseDecided(
  decided: DecidedRequest,
  why: Fault,
  parts: readonly RequestPart[],
  state: CoordinatorState,
  context: CoordinatorContext
): void {
  release(decided, state)
  const { outcome, ...withoutOutcome } = why
  // A read has no outcome.
  const shown = decided.request.kind === 'get' || outcome === undefined ? withoutOutcome : why
  refuseRequest(decided.request, shown, state, context, { ...decided.progress, parts: [...parts] })
}

/** Stops counting the request as in flight. */
export function release({ stored }: DecidedRequest, state: CoordinatorState): void {
  state.unanswered--
  state.bytes -= stored.value.length
}

function publish(
  { request }: DecidedRequest,
  value: Sibling,
  written: CausalContext,
  state: CoordinatorState,
  context: CoordinatorContext
): void {
  if (state.door === undefined) return
  const operation = value.tombstone ? 'delete' : 'put'
  const contentType = plainType(withoutBallot(value.contentType))
  const accepted: Accepted = { kind: 'accepted', key: request.key, operation, contentType, context: written }
  context.send(state.door, accepted)
}
