import type { CoordinatorMessage, QuorumOptions, StoreReply } from '../../actors/coordinator/coordinator-protocol.ts'
import { refTo, addressOf, type Ref, type ThreadAddress, threadAddressOf } from '../../bus/bus.ts'
import { backoffMs } from '../../model/backoff.ts'
import type { CausalContext } from '../../model/causal-context.ts'
import type { Fault, FaultCode } from '../../model/fault.ts'
import { type Key, keyLengthOf, keyText } from '../../model/key.ts'
import { live } from '../../model/versions/siblings.ts'
import { decodeSiblings, digestOf } from '../../model/versions/siblings-codec.ts'
import { plainVersions } from '../../model/versions/value-coding.ts'
import type { Behaviour, Context, TimerId } from '../../runtime/actor.ts'
import { elementsOf } from './elements.ts'
import type { MayBeStale } from '../checks/old-copies.ts'
import { roundingMsMax } from '../checks/deadline-watch.ts'
import type { ReadCheck } from '../checks/read-check.ts'
import {
  type Action,
  chosenAction,
  conditionCodes,
  isExpected,
  keyOfWorkload,
  mayBeBlindlyDeleted,
  type Workload
} from './workload.ts'
import type { WriteEvent, WriteHistory } from '../checks/write-history.ts'

/** Clients that act together start within this many milliseconds of each other. */
const togetherMs = 2

export interface Turns {
  readonly workload: Workload
  /** Mean pause of a client between operations. */
  readonly pauseMs: number
  /** Number of the client's first key. */
  readonly firstKey?: number
}

/** A key, and its index in its set. */
export interface ChosenKey {
  readonly index: number
  readonly key: Key
}

/**
 * Key of the next operation: random, or the same one for all clients that act together.
 * @param operations number of operations that the client has started, including this one
 * @param chance draws a number, 0 ≤ chance < 1
 */
function chosenKey(turns: Turns, operations: number, nowMs: number, chance: () => number): ChosenKey {
  const { workload, firstKey = 0 } = turns
  const { keys, lanes, operationsPerKeySet } = workload
  const turn = lanes === 1 ? operations : Math.floor(nowMs / periodOf(turns))
  const index = lanes === 1 ? Math.floor(chance() * keys) : turn % keys
  const set = operationsPerKeySet === 0 ? 0 : Math.floor(turn / operationsPerKeySet)
  return { index, key: keyOfWorkload(workload.name, firstKey + set * keys + index) }
}

/** Milliseconds until the next operation: random, or until the next time at which all clients that act together start. */
function pauseBefore(turns: Turns, nowMs: number, chance: number): number {
  const periodMs = periodOf(turns)
  return turns.workload.lanes === 1 ? periodMs * chance : periodMs - (nowMs % periodMs) + togetherMs * chance
}

function periodOf({ pauseMs, workload }: Turns): number {
  return pauseMs * 2 * workload.pauses
}

/** Arguments that clients share with the checks. */
export interface ClientArguments {
  readonly name: string
  readonly workload: Workload
  /** The hosts that can currently be asked. */
  readonly hosts: () => readonly string[]
  /**
   * Number of the client's first key. A client that expects to read every acknowledged write needs keys that no other datacenter
   * writes.
   */
  readonly firstKey?: number
  readonly threads: number
  readonly history: WriteHistory
  readonly check: ReadCheck
  /** No operation starts after this time. */
  readonly untilMs: number
  /** Mean pause between two operations. */
  readonly pauseMs: number
  readonly operationsMax: number
  /** Omitted: no disk is put back while the client works. */
  readonly mayBeStale?: MayBeStale
  /** Size limit of a key and its value, in bytes. */
  readonly pairBytesMax: number
  /**
   * Called for each operation that was refused or has an unknown outcome. If it is set, the client retries operations that
   * certainly had no effect, as real clients do. Otherwise the first refusal is final.
   */
  readonly onFailure?: (key: Key, text: string) => void
  /** Called with the duration of each answered operation. */
  readonly onAnswer?: (key: Key, tookMs: number) => void
}

type ClientMessage =
  StoreReply | { readonly kind: 'next' | 'reread' } | { readonly kind: 'give-up' | 'again'; readonly request: number }

interface ClientState {
  readonly args: ClientArguments
  operations: number
  /** Correlation of the request in flight. */
  request: number
  phase: 'idle' | 'reading' | 'writing'
  action: Action
  key: Key
  event: WriteEvent | undefined
  giveUp: TimerId
  message: CoordinatorMessage | undefined
  /** How often the current message was refused in a way that is worth a retry. */
  setbacks: number
  /** How often the condition of this operation was refused. */
  defeats: number
  /** A key that accepted no more values. The next operation merges or deletes them. */
  full: Key | undefined
  askedMs: number
  /** The thread that was asked. */
  thread: ThreadAddress | undefined
  /** Writes that were acknowledged before the read began. */
  acknowledged: bigint
  /** Last acknowledged write of each key, with its context. */
  readonly last: Map<Key, { readonly id: number; readonly context: CausalContext }>
}

type ClientContext = Context<ClientMessage, undefined>

const requestMs = 1_000
const giveUpMs = 1_200
const setbacksMax = 4
const retryBaseMs = 8
/** Same limit as in `update()`. */
const defeatsMax = 16
const defeatPauseMsMax = 200
const fullKeyDeleteChance = 0.3

/** A write that is being prepared, based on what its client has read, if anything. */
interface Draft {
  readonly kind: WriteEvent['kind']
  readonly seen?: CausalContext | undefined
  readonly ids?: readonly number[]
  /** Elements that the value contains besides its own. */
  readonly elements?: string
  /** ETag of the read; '' if the key had no value, undefined if the write is unconditional. */
  readonly etag?: string | undefined
}

/** A client of the store. It runs one operation at a time, of the kinds in its workload, at random hosts. */
export const client: Behaviour<ClientState, ClientMessage, ClientArguments, undefined> = {
  kind: 'client',

  start(args, context) {
    context.after(args.pauseMs * context.random(), { kind: 'next' })
    return {
      args,
      operations: 0,
      request: 0,
      phase: 'idle',
      action: 'read',
      key: keyOfWorkload(args.workload.name, 0),
      event: undefined,
      giveUp: 0,
      message: undefined,
      setbacks: 0,
      defeats: 0,
      full: undefined,
      askedMs: 0,
      thread: undefined,
      acknowledged: 0n,
      last: new Map()
    }
  },

  receive(state, message, context) {
    switch (message.kind) {
      case 'next':
        return next(state, context)
      case 'reread':
        if (context.now() < state.args.untilMs) read(state, context)
        return
      case 'give-up':
        if (message.request === state.request && state.phase !== 'idle')
          endOperation(state, 'indeterminate', context, 'no answer')
        return
      case 'again':
        if (message.request === state.request && state.phase !== 'idle') askAgain(state, context)
        return
      default:
        if (context.correlation !== state.request || state.phase === 'idle') return
        context.cancel(state.giveUp)
        return replied(state, message, context)
    }
  },

  /** The message may have been duplicated, and one copy delivered, so the outcome is unknown. */
  undelivered(state, reason, context) {
    if (context.correlation !== state.request || state.phase === 'idle') return
    context.cancel(state.giveUp)
    if (reason === 'overloaded' && scheduleRetry(state, context)) return
    endOperation(state, 'indeterminate', context, 'it was not delivered')
  },

  /** Nothing listens there, so waiting is pointless. */
  unreachable(state, thread, context) {
    if (thread !== state.thread || state.phase === 'idle') return
    context.cancel(state.giveUp)
    endOperation(state, 'indeterminate', context, 'no responders')
  },

  summary: state => ({ operations: state.operations, workload: state.args.workload.name })
}

function next(state: ClientState, context: ClientContext): void {
  const { args } = state
  const { workload, untilMs, operationsMax, pauseMs } = args
  if (context.now() + pauseMs >= untilMs || state.operations >= operationsMax) return
  state.operations++
  state.defeats = 0
  const { index, key } = chosenKey(args, state.operations, context.now(), () => context.random())
  state.key = key
  state.action = chosenAction(workload, context.random())
  if (state.full !== undefined) {
    state.key = state.full
    state.full = undefined
    state.action = context.random() < fullKeyDeleteChance ? 'remove' : 'update'
  }
  if (state.action === 'blind-remove' && !mayBeBlindlyDeleted(index)) state.action = 'remove'
  const last = state.last.get(state.key)
  if (state.action === 'blind') write(state, { kind: 'put' }, context)
  else if (state.action === 'blind-remove') write(state, { kind: 'delete' }, context)
  else if (state.action === 'chain' && last !== undefined)
    write(state, { kind: 'put', seen: last.context, ids: [last.id] }, context)
  else read(state, context)
}

function read(state: ClientState, context: ClientContext): void {
  state.phase = 'reading'
  state.request++
  state.acknowledged = state.args.history.of(state.key).acknowledged
  const replyTo = context.replyRef<StoreReply>(state.request)
  ask(state, { kind: 'get', key: state.key, options: optionsOf(state), hops: 0, replyTo }, context)
}

function write(state: ClientState, { kind, seen, ids = [], elements = '', etag }: Draft, context: ClientContext): void {
  state.phase = 'writing'
  state.request++
  const { key, request, args } = state
  const { workload, history, name, pairBytesMax } = args
  const element = workload.accumulates ? `${name}.${request}` : ''
  const event = history.begin(key, kind, ids, kind === 'delete' && seen === undefined, { element, etag })
  state.event = event
  const replyTo = context.replyRef<StoreReply>(request)
  const options = optionsOf(state)
  const ifMatch = etag ?? ''
  if (kind === 'delete') return ask(state, { kind, key, context: seen, ifMatch, options, hops: 0, replyTo }, context)
  const text = element === '' ? `${event.id}` : `${event.id}|${elements}${element},`
  const value = workload.isLarge ? Buffer.from(`${text}|`.padEnd(pairBytesMax - keyLengthOf(key), '.')) : Buffer.from(text)
  const mode = etag === '' ? 'create' : 'put'
  ask(
    state,
    { kind, key, value, contentType: '', context: seen, mode, ifMatch, ttlSeconds: 0, options, hops: 0, replyTo },
    context
  )
}

function optionsOf({ args }: ClientState): QuorumOptions {
  return args.workload.isStrict ? { sloppy: false } : {}
}

function ask(state: ClientState, message: CoordinatorMessage, context: ClientContext): void {
  state.message = message
  state.setbacks = 0
  state.askedMs = context.now()
  send(state, message, context)
}

function askAgain(state: ClientState, context: ClientContext): void {
  state.request++
  send(state, { ...state.message!, replyTo: context.replyRef<StoreReply>(state.request) } as CoordinatorMessage, context)
}

function send(state: ClientState, message: CoordinatorMessage, context: ClientContext): void {
  const { threads } = state.args
  const hosts = state.args.hosts()
  const host = hosts[Math.floor(context.random() * hosts.length)]!
  const thread = threadAddressOf(host, `data-${Math.floor(context.random() * threads)}`)
  state.thread = thread
  const to: Ref<CoordinatorMessage> = refTo(addressOf(thread, 'coordinator'))
  context.send(to, message, requestMs)
  if (message.kind !== 'get' && state.event !== undefined) state.event.deadlineMs = context.now() + requestMs + roundingMsMax
  state.giveUp = context.after(giveUpMs, { kind: 'give-up', request: state.request })
}

function replied(state: ClientState, reply: StoreReply, context: ClientContext): void {
  state.args.onAnswer?.(state.key, context.now() - state.askedMs)
  switch (reply.kind) {
    case 'got':
      if (state.phase === 'reading') got(state, reply.siblings, context)
      return
    case 'written':
      if (state.phase !== 'writing') return
      if (state.event?.kind === 'put') state.last.set(state.key, { id: state.event.id, context: reply.context })
      else state.last.delete(state.key)
      return endOperation(state, 'acknowledged', context)
    case 'refused':
      return refused(state, reply.fault, context)
  }
}

function refused(state: ClientState, fault: Fault, context: ClientContext): void {
  const { code, detail, outcome } = fault
  const { workload } = state.args
  if (isRetryable(fault) && scheduleRetry(state, context)) return
  if (workload.isLarge && outcome === 'refused' && isExpected(workload, state.action, code)) state.full = state.key
  endOperation(state, outcome === 'refused' ? 'refused' : 'indeterminate', context, `${code}: ${detail}`, code)
}

/** Retries after a pause, as real clients do. @returns false if retries are off or used up */
function scheduleRetry(state: ClientState, context: ClientContext): boolean {
  if (state.args.onFailure === undefined || ++state.setbacks > setbacksMax) return false
  context.after(backoffMs(state.setbacks, retryBaseMs), { kind: 'again', request: state.request })
  return true
}

function isRetryable({ code, outcome }: Fault): boolean {
  return outcome === 'refused' && (code === 'unavailable' || code === 'overloaded')
}

function got(state: ClientState, bytes: Uint8Array, context: ClientContext): void {
  const { args, key, action } = state
  const { workload } = args
  const siblings = bytes.length === 0 ? undefined : decodeSiblings(bytes)
  const values = siblings === undefined ? [] : plainVersions(live(siblings)).map(version => Buffer.from(version.value).toString())
  const seesAll = workload.isStrict && args.mayBeStale?.(key, state.askedMs) !== true
  const demands = seesAll ? { acknowledged: state.acknowledged, invariant: 'I10' } : {}
  args.check.read(key, values, demands, args.name)
  const ids = values.map(value => Number.parseInt(value, 10))
  if (action === 'read' || (action === 'remove' && values.length === 0)) return endOperation(state, 'read', context)
  const etag = workload.isConditional ? (values.length === 0 ? '' : digestOf(bytes).toString(16)) : undefined
  const seen = siblings?.context
  if (action === 'remove') return write(state, { kind: 'delete', seen, ids, etag }, context)
  write(state, { kind: 'put', seen, ids, elements: workload.accumulates ? elementsOf(values) : '', etag }, context)
}

function failureText({ args, action, key, phase, thread }: ClientState, why: string): string {
  return `${args.name} was ${phase} ${keyText(key)} (${action}) at ${String(thread)}: ${why}`
}

function endOperation(
  state: ClientState,
  outcome: 'acknowledged' | 'refused' | 'indeterminate' | 'read',
  context: ClientContext,
  why = '',
  code?: FaultCode
): void {
  const { event, args } = state
  const { workload } = args
  if (event !== undefined && outcome !== 'read') args.history.settle(event, outcome, code)
  const isExpectedRefusal = outcome === 'refused' && code !== undefined && isExpected(workload, state.action, code)
  if ((outcome === 'refused' || outcome === 'indeterminate') && !isExpectedRefusal)
    args.onFailure?.(state.key, failureText(state, why))
  state.phase = 'idle'
  state.event = undefined
  if (isExpectedRefusal && workload.retriesConditions && conditionCodes.includes(code) && ++state.defeats < defeatsMax)
    context.after(context.random() * backoffMs(state.defeats, 1, defeatPauseMsMax), { kind: 'reread' })
  else context.after(pauseBefore(args, context.now(), context.random()), { kind: 'next' })
}
