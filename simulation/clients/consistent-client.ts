import type {
  CoordinatorMessage,
  DeleteRequest,
  GetRequest,
  PutRequest,
  StoreReply
} from '../../actors/coordinator/coordinator-protocol.ts'
import { addressOf, type Ref, refTo, threadAddressOf } from '../../bus/bus.ts'
import { type Key, keyOfText } from '../../model/key.ts'
import { digestOf } from '../../model/versions/siblings-codec.ts'
import type { Behaviour, Context, TimerId } from '../../runtime/actor.ts'
import { valuesOf } from '../checks/final-reader.ts'
import type { KeyHistories } from '../checks/key-histories.ts'
import type { KeyOperation } from '../checks/linearizability.ts'
import { type CountAmounts, countFields, withResult } from './count-amounts.ts'
import { plainPut } from './plain-put.ts'
import { conditionCodes } from './workload.ts'

export interface ConsistentArguments {
  readonly name: string
  readonly bucket: string
  readonly hosts: () => readonly string[]
  readonly threads: number
  readonly histories: KeyHistories
  /** No operation starts after this time. */
  readonly untilMs: number
  /** Mean pause between two operations. */
  readonly pauseMs: number
  /**
   * Share of the requests that an owner decides as if it were the first reachable owner. Real hosts do this when they disagree
   * about which owner is first. Default: a fifth.
   */
  readonly rivalShare?: number
  /** Set if the values are numbers, and counts take the place of some puts. */
  readonly amounts?: CountAmounts | undefined
}

type ClientMessage = StoreReply | { readonly kind: 'next' } | { readonly kind: 'give-up'; readonly request: number }

/** An operation whose outcome is not yet known. */
type Attempt = Pick<KeyOperation, 'kind' | 'expected' | 'value' | 'by' | 'calledMs'> & { readonly key: Key }

interface ClientState {
  readonly args: ConsistentArguments
  operations: number
  attempt: Attempt | undefined
  giveUp: TimerId
  /** The value and ETag that this client last read for each key. */
  readonly seen: Map<Key, { readonly value: string | null; readonly etag: string }>
}

type ClientContext = Context<ClientMessage, undefined>

const requestMs = 1_000
const giveUpMs = 1_200
const keysAtOnce = 2
/** With `amounts`, the share of the writes that are counts instead. Deletes on a condition stay, since they are takes. */
const countShare = 0.8
const rivalShareDefault = 0.2
/** A request that has been forwarded this many times is decided by the host that receives it. */
const rivalHops = 2
/** Clients move on to new keys after this many operations each. */
const operationsPerKeySet = 60

/**
 * Reads, writes, creates, replaces and deletes keys of a consistent bucket at random hosts, without retries. It records the
 * outcome of each operation.
 */
export const consistentClient: Behaviour<ClientState, ClientMessage, ConsistentArguments, undefined> = {
  kind: 'consistent-client',

  start(args, context) {
    context.after(args.pauseMs * context.random(), { kind: 'next' })
    return { args, operations: 0, attempt: undefined, giveUp: 0, seen: new Map() }
  },

  receive(state, message, context) {
    if (message.kind === 'next') return ask(state, context)
    if (message.kind === 'give-up') {
      if (message.request === state.operations) finish(state, 'unknown', context)
      return
    }
    if (context.correlation !== state.operations || state.attempt === undefined) return
    context.cancel(state.giveUp)
    if (message.kind !== 'refused') return answered(state, state.attempt, message, context)
    const { code, outcome } = message.fault
    finish(state, conditionCodes.includes(code) ? 'condition' : outcome === 'refused' ? 'nothing' : 'unknown', context)
  },

  undelivered(state, _reason, context) {
    if (context.correlation !== state.operations) return
    context.cancel(state.giveUp)
    finish(state, 'unknown', context)
  }
}

function ask(state: ClientState, context: ClientContext): void {
  const { args, seen } = state
  if (context.now() >= args.untilMs) return
  const set = Math.floor(state.operations++ / operationsPerKeySet)
  const key = keyOfText(args.bucket, `k${set * keysAtOnce + Math.floor(context.random() * keysAtOnce)}`)
  const replyTo = context.replyRef<StoreReply>(state.operations)
  const calledMs = args.histories.nowMs
  const known = seen.get(key)
  const { amounts } = args
  const drawn = context.random()
  // A key that has used up its amounts is only read.
  const dice = amounts?.hasMore(key) === false ? 0 : drawn
  const value = amounts === undefined ? `${args.name}:${state.operations}` : `${dice < 0.4 ? 0 : amounts.next(key)}`
  const hops = context.random() < (args.rivalShare ?? rivalShareDefault) ? rivalHops : 0
  let message: GetRequest | PutRequest | DeleteRequest = { kind: 'get', key, options: {}, hops, replyTo }
  let attempt: Attempt = { kind: 'read', value: null, calledMs, key }
  if (amounts !== undefined && dice >= 0.4 && dice < 0.8 && context.random() < countShare) {
    message = { ...plainPut({ key, value: Buffer.from(value), replyTo }), ...countFields(Number(value)) }
    attempt = { kind: 'add', value: null, by: Number(value), calledMs, key }
  } else if (dice >= 0.4 && dice < 0.6) {
    message = plainPut({ key, value: Buffer.from(value), replyTo })
    attempt = { kind: 'write', value, calledMs, key }
  } else if (dice >= 0.6 && dice < 0.7) {
    message = { ...plainPut({ key, value: Buffer.from(value), replyTo }), mode: 'create' }
    attempt = { kind: 'swap', expected: null, value, calledMs, key }
  } else if (dice >= 0.7 && known !== undefined && known.value !== null) {
    const isDelete = dice >= 0.92
    const condition = { ifMatch: known.etag }
    message = isDelete
      ? { kind: 'delete', key, context: undefined, ...condition, options: {}, hops: 0, replyTo }
      : { ...plainPut({ key, value: Buffer.from(value), replyTo }), ...condition }
    attempt = { kind: 'swap', expected: known.value, value: isDelete ? null : value, calledMs, key }
  } else if (dice >= 0.95) {
    message = { kind: 'delete', key, context: undefined, ifMatch: '', options: {}, hops: 0, replyTo }
    attempt = { kind: 'write', value: null, calledMs, key }
  }
  state.attempt = attempt
  const hosts = args.hosts()
  const thread = threadAddressOf(
    hosts[Math.floor(context.random() * hosts.length)]!,
    `data-${Math.floor(context.random() * args.threads)}`
  )
  const to: Ref<CoordinatorMessage> = refTo(addressOf(thread, 'coordinator'))
  context.send(to, { ...message, hops }, requestMs)
  state.giveUp = context.after(giveUpMs, { kind: 'give-up', request: state.operations })
}

function answered(state: ClientState, attempt: Attempt, reply: StoreReply, context: ClientContext): void {
  if (reply.kind === 'written' && attempt.by !== undefined) state.attempt = withResult(attempt, reply.value!)
  if (reply.kind !== 'got') return finish(state, 'done', context)
  const [value = null] = valuesOf(reply.siblings)
  state.seen.set(attempt.key, { value, etag: value === null ? '' : digestOf(reply.siblings).toString(16) })
  state.attempt = { ...attempt, value }
  finish(state, 'done', context)
}

function finish(state: ClientState, outcome: 'done' | 'condition' | 'nothing' | 'unknown', context: ClientContext): void {
  const { attempt, args } = state
  state.attempt = undefined
  context.after(2 * args.pauseMs * context.random(), { kind: 'next' })
  if (attempt === undefined || outcome === 'nothing' || (outcome === 'unknown' && attempt.kind === 'read')) return
  const { key, ...operation } = attempt
  const returnedMs = outcome === 'unknown' ? Number.POSITIVE_INFINITY : args.histories.nowMs
  args.histories.add(key, { ...operation, kind: outcome === 'condition' ? 'refused' : operation.kind, returnedMs })
}
