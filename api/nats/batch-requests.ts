import type { QuorumOptions, StoreReply } from '../../actors/coordinator/coordinator-protocol.ts'
import { processInbox } from '../../bus/subjects/subject.ts'
import { type Fault, fault, isFault } from '../../model/fault.ts'
import { bucketFault } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import {
  batchMembers,
  type BatchOperation,
  batchOperationOf,
  type BatchTerms,
  operationTextsOf
} from '../batch/batch-operation.ts'
import { addFault, addReply, BatchResults } from '../batch/batch-results.ts'
import { StoreError } from '../requests/errors.ts'
import { jsonTextOf, membersOf, unknownMember } from '../../model/json-text.ts'
import { jsonType } from '../json-value.ts'
import type { Incoming } from './connection.ts'
import { chargeMore, userBehind } from './door-callers.ts'
import { begin, clientOf, refuse, succeed } from './door-requests.ts'
import { header, textReply } from './kv-reply.ts'
import { givenBy, type KvAction, type KvRequest, nothingGiven, withMessageId } from './kv-request.ts'
import type { DoorContext, State } from './nats-door-state.ts'
import { sessionHeader } from './session-requests.ts'

/** Space for the headers of a reply. */
const headerBytesMax = 1_024

/** The operations of a batch, as JSON, and what applies to all of them. */
interface Batch {
  readonly texts: readonly string[]
  readonly messageId: string
  readonly terms: BatchTerms
  readonly options: Readonly<Record<KvAction['kind'], QuorumOptions>>
  readonly about: Omit<KvRequest, 'action' | 'options'>
}

/**
 * Serves a message with many operations, and replies with one result for each. All operations are sent in the same turn, so each
 * host receives its share of them together.
 */
export function serveBatch(state: State, incoming: Incoming, context: DoorContext): void {
  const { reply } = incoming
  const nowMs = context.now()
  const batch = batchOf(state, incoming)
  if (isFault(batch)) return refuse(state, incoming, batch, context)
  const { texts, terms } = batch
  const results = new BatchResults(texts.length, limits.busMessageBytesMax - headerBytesMax)
  clientOf(state, reply).add(texts.length - 1, 0)
  state.entered.add(texts.length - 1)
  chargeMore(state, incoming, texts.length - 1, 0, nowMs)
  for (const [index, text] of texts.entries()) {
    // The first operation was counted with the message.
    const operation = (index === 0 ? undefined : chargeOperation(state, incoming, nowMs)) ?? batchOperationOf(text, terms)
    const take = (outcome: StoreReply, now: DoorContext): void => {
      addOutcome(results, index, operation as BatchOperation, outcome, now)
      if (results.isComplete) answer(state, incoming, results, batch, now)
    }
    const refusal = isFault(operation) ? operation : begin(state, requestOf(batch, operation, index), incoming, context, take)
    if (refusal !== undefined) addFault(results, index, refusal)
  }
  if (results.isComplete) answer(state, incoming, results, batch, context)
}

function requestOf({ options, about, messageId }: Batch, { action }: BatchOperation, index: number): KvRequest {
  return { action: withMessageId(action, messageId, index), options: options[action.kind], ...about }
}

function addOutcome(
  results: BatchResults,
  index: number,
  operation: BatchOperation,
  outcome: StoreReply,
  context: DoorContext
): void {
  if (outcome.kind === 'refused') return addFault(results, index, outcome.fault)
  try {
    // The client knows the values that it has sent, and space in the reply is limited.
    addReply(results, index, { ...operation, shownValue: '' }, outcome, context.wallMs())
  } catch (error) {
    if (!(error instanceof StoreError)) throw error
    context.log.error({ error: error.message }, 'a stored value cannot be read')
    addFault(results, index, error.fault)
  }
}

function answer(state: State, incoming: Incoming, results: BatchResults, { about }: Batch, context: DoorContext): void {
  const headers = header('Content-Type', jsonType) + sessionHeader(state, about.session)
  succeed(state, incoming, textReply(results.toString(), headers), context)
}

/** Everything about the batch as a whole is checked here, before any operation is carried out. */
function batchOf({ args }: State, { about, headers: sent, data }: Incoming): Batch | Fault {
  const { user, bucket = '', key } = about ?? {}
  const wrongBucket = bucketFault(bucket)
  if (wrongBucket !== undefined) return wrongBucket
  const given = sent === undefined ? nothingGiven : givenBy(sent, 'batch')
  if (isFault(given)) return given
  const { options, session, traceparent, tracestate, encoding } = given
  if ((key ?? given.key ?? given.context) !== undefined || given.ifMatch !== '' || given.isCreate)
    return fault(
      'bad_request',
      'a batch takes no key, context or condition in its subject or headers: put them into each operation'
    )
  if (given.shows !== 0 && given.shows !== 'siblings')
    return fault('bad_request', 'a batch always returns all concurrent values: remove Carillon-Accept')
  const text = jsonTextOf(data)
  if (isFault(text)) return text
  const members = membersOf(text, 'the payload')
  if (isFault(members)) return members
  const texts = unknownMember(members, batchMembers, 'the payload') ?? operationTextsOf(members)
  if (isFault(texts)) return texts
  return {
    texts,
    messageId: given.messageId,
    terms: { bucket, encoding, pairBytesMax: args.pairBytesMax, ttlSeconds: options.ttlSeconds },
    options: { get: options.optionsOf('get'), put: options.optionsOf('put'), delete: options.optionsOf('delete') },
    about: { user, timeoutMs: options.timeoutMs, lateness: given.lateness, shows: 0, session, traceparent, tracestate }
  }
}

/** Each operation counts towards the rate limit of its client. */
function chargeOperation(state: State, { subject, reply }: Incoming, nowMs: number): Fault | undefined {
  const { limits: clientLimits } = state.args
  return clientLimits.isAny ? clientLimits.chargeMore(userBehind(state, subject, reply), processInbox(reply), nowMs) : undefined
}
