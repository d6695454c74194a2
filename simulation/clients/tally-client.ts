import { idIsTaken } from '../../model/mergeable/apply.ts'
import type { AdoptReply } from '../../actors/coordinator/datacenters/adopt-protocol.ts'
import type { CoordinatorMessage, StoreReply } from '../../actors/coordinator/coordinator-protocol.ts'
import { addressOf, type Ref, refTo, threadAddressOf } from '../../bus/bus.ts'
import { type Key, keyOfText } from '../../model/key.ts'
import type { MergeableType } from '../../model/mergeable/bucket-type.ts'
import { mutationType } from '../../model/mergeable/mutation.ts'
import type { Behaviour, Context, TimerId } from '../../runtime/actor.ts'
import { plainPut } from './plain-put.ts'
import type { Effect, TallyLedger } from '../checks/tally-ledger.ts'

export const tallyBuckets: Readonly<Record<MergeableType, string>> = Object.freeze({
  counter: 'tally',
  set: 'basket',
  map: 'card',
  register: 'note',
  flag: 'switch'
})

export interface TallyArguments {
  readonly name: string
  readonly hosts: () => readonly string[]
  readonly threads: number
  readonly ledger: TallyLedger
  /** No operation starts after this time. */
  readonly untilMs: number
  /** Mean pause between two operations. */
  readonly pauseMs: number
  readonly report: (key: Key, text: string) => void
}

type TallyMessage = StoreReply | { readonly kind: 'next' | 'again' } | { readonly kind: 'give-up'; readonly request: number }

interface Change {
  readonly key: Key
  /** Undefined for a delete. */
  readonly body: object | undefined
  readonly effect: Effect
}

interface Operation extends Change {
  readonly ttlSeconds: number
  /** Position of its first attempt among those on the key. */
  position: number | undefined
  /** Whether an attempt may have had an effect. */
  isDoubtful: boolean
  isAcknowledged: boolean
}

interface TallyState {
  readonly args: TallyArguments
  operations: number
  request: number
  current: Operation | undefined
  giveUp: TimerId
  /** The last acknowledged operations that have ids. */
  readonly done: Operation[]
  /** A key's record from an earlier time; empty until the read is answered. */
  backup: { readonly key: Key; readonly request: number; readonly siblings: Uint8Array } | undefined
}

type TallyContext = Context<TallyMessage, undefined>

const requestMs = 1_000
const giveUpMs = 1_200
const retryMs = 50
const keysPerBucket = 2
/** An operation that is sent again is one of the last few, or of all that are kept. */
const doneFew = 16
const doneMax = 512
/** Share of turns in which an acknowledged operation is sent again, as after a lost reply. */
const replayShare = 0.25
/** Share of turns in which a record is backed up or restored. */
const backupShare = 0.05
/** Times to live. All are longer than any run, and than any error of a clock. */
const ttlsSeconds = Object.freeze([0, 0, 100_000_000, 200_000_000])

/**
 * Changes values of every mergeable type, using primaries only. It retries an operation with the same id at random hosts until it
 * is acknowledged, sends it again after later ones, and restores earlier records. Each operation must take effect exactly once.
 */
export const tallyClient: Behaviour<TallyState, TallyMessage, TallyArguments, undefined> = {
  kind: 'tally-client',

  start(args, context) {
    context.after(args.pauseMs * context.random(), { kind: 'next' })
    return { args, operations: 0, request: 0, current: undefined, giveUp: 0, done: [], backup: undefined }
  },

  receive(state, message, context) {
    switch (message.kind) {
      case 'next':
        if (context.now() >= state.args.untilMs) return
        if (context.random() < backupShare) backUpOrRestore(state, context)
        state.current = nextOperation(state, context)
        return ask(state, context)
      case 'again':
        return ask(state, context)
      case 'give-up':
        if (message.request === state.request) retry(state, true, context)
        return
      case 'got':
        if (state.backup?.request === context.correlation) state.backup = { ...state.backup, siblings: message.siblings }
        return
      default:
        if (context.correlation !== state.request || state.current === undefined) return
        context.cancel(state.giveUp)
        if (message.kind === 'written') return acknowledged(state, state.current, message.value, context)
        if (message.kind === 'refused' && message.fault.detail === idIsTaken.detail)
          state.args.report(state.current.key, `${JSON.stringify(state.current.body)} was refused: ${message.fault.detail}`)
        retry(state, message.kind === 'refused' && message.fault.outcome !== 'refused', context)
    }
  },

  undelivered(state, _reason, context) {
    if (context.correlation !== state.request || state.current === undefined) return
    context.cancel(state.giveUp)
    retry(state, true, context)
  }
}

function pick<T>(items: readonly T[], context: TallyContext): T {
  return items[Math.floor(context.random() * items.length)]!
}

function nextOperation(state: TallyState, context: TallyContext): Operation {
  const { name, ledger } = state.args
  const earlier = context.random() < 0.5 ? state.done.slice(-doneFew) : state.done
  const replayed = context.random() < replayShare && earlier.length > 0 ? pick(earlier, context) : undefined
  if (replayed !== undefined && ledger.isRemembered(replayed.key, replayed.position!)) return replayed
  const number = ++state.operations
  const random = Math.floor(context.random() * 2 ** 48)
  const id = pick([`${name}:${number}`, `${random.toString(16)}-${name}`, `order-${random}`], context)
  const { key, body, effect } = randomChange(name, number, context)
  const ttlSeconds = pick(ttlsSeconds, context)
  return { key, body: body && { id, ...body }, effect, ttlSeconds, position: undefined, isDoubtful: false, isAcknowledged: false }
}

/** Counters are shared. Elements, other fields, registers and flags belong to one client, so their last value is known. */
function randomChange(name: string, number: number, context: TallyContext): Change {
  const shared = `k${Math.floor(context.random() * keysPerBucket)}`
  const member = `${name}-${Math.floor(context.random() * 4)}`
  const by = 1 + Math.floor(context.random() * 50)
  const list = [number, 0, number]
  const isOn = context.random() < 0.5
  const change = (type: MergeableType, key: string, body: object | undefined, effect: Effect): Change => ({
    key: keyOfText(tallyBuckets[type], key),
    body,
    effect
  })
  return pick(
    [
      change('counter', shared, { increment: 1 }, { member: '', by: 1 }),
      change('counter', shared, { increment: by }, { member: '', by }),
      change('set', shared, { add: [member] }, { member, becomes: true }),
      change('set', shared, { remove: [member] }, { member, becomes: undefined }),
      change('map', shared, { increment: { visits: by } }, { member: 'visits', by }),
      change('map', shared, { set: { [member]: isOn ? list : number } }, { member, becomes: isOn ? list : number }),
      change('map', shared, { remove: [member] }, { member, becomes: undefined }),
      change('register', name, { set: list }, { member: '', becomes: list }),
      change('flag', name, { set: isOn }, { member: '', becomes: isOn }),
      change(isOn ? 'register' : 'flag', name, undefined, { member: '', becomes: undefined })
    ],
    context
  )
}

function anyCoordinator({ args }: TallyState, context: TallyContext): { host: string; to: Ref<CoordinatorMessage> } {
  const host = pick(args.hosts(), context)
  const thread = threadAddressOf(host, `data-${Math.floor(context.random() * args.threads)}`)
  return { host, to: refTo(addressOf(thread, 'coordinator')) }
}

/** A restore merges an earlier record into those of its owners. Among the actors, `adopt` does that. */
function backUpOrRestore(state: TallyState, context: TallyContext): void {
  const { host, to } = anyCoordinator(state, context)
  const { backup } = state
  if (backup !== undefined && backup.siblings.length > 0) {
    state.backup = undefined
    const replyTo = refTo<AdoptReply>(addressOf(threadAddressOf(host, 'system'), 'nobody'))
    return context.send(to, { kind: 'adopt', key: backup.key, siblings: backup.siblings, replyTo }, requestMs)
  }
  const key = state.done.at(-1)?.key
  if (key === undefined) return
  state.backup = { key, request: ++state.request, siblings: new Uint8Array(0) }
  const replyTo = context.replyRef<StoreReply>(state.request)
  context.send(to, { kind: 'get', key, options: {}, hops: 0, replyTo }, requestMs)
}

function ask(state: TallyState, context: TallyContext): void {
  const { args, current } = state
  if (current === undefined) return
  const { key, body, ttlSeconds } = current
  const position = args.ledger.attempted(key)
  current.position ??= position
  const replyTo = context.replyRef<StoreReply>(++state.request)
  const options = { sloppy: false }
  const put = plainPut({ key, value: Buffer.from(JSON.stringify(body ?? null)), replyTo })
  const request: CoordinatorMessage =
    body === undefined
      ? { kind: 'delete', key, context: undefined, ifMatch: '', options, hops: 0, replyTo }
      : { ...put, contentType: mutationType, ttlSeconds, options }
  context.send(anyCoordinator(state, context).to, request, requestMs)
  state.giveUp = context.after(giveUpMs, { kind: 'give-up', request: state.request })
}

function acknowledged(state: TallyState, operation: Operation, value: Uint8Array | undefined, context: TallyContext): void {
  const { ledger, report } = state.args
  const { key, body, effect, isDoubtful, position } = operation
  if (!operation.isAcknowledged) {
    ledger.acknowledged(key, effect, position!, isDoubtful)
    operation.isAcknowledged = true
    if (body !== undefined && state.done.push(operation) > doneMax) state.done.shift()
  }
  if (value !== undefined && 'becomes' in effect) {
    const shown: unknown = JSON.parse(Buffer.from(value).toString())
    const faults = ledger.faultsOf(key, shown, effect.member)
    // A key without a value answers with null or false.
    const mayBeAbsent = shown === null || shown === false
    if (!mayBeAbsent || ledger.faultsOf(key, undefined, effect.member).length > 0)
      for (const text of faults) report(key, `after ${JSON.stringify(body)}, ${text}`)
  }
  goOn(state, context)
}

function goOn(state: TallyState, context: TallyContext): void {
  state.current = undefined
  context.after(2 * state.args.pauseMs * context.random(), { kind: 'next' })
}

function retry(state: TallyState, isDoubtful: boolean, context: TallyContext): void {
  const { current, args } = state
  if (current === undefined) return
  if (current.isAcknowledged) return goOn(state, context)
  current.isDoubtful ||= isDoubtful
  if (context.now() < args.untilMs) return void context.after(retryMs * (1 + context.random()), { kind: 'again' })
  state.current = undefined
  if (current.isDoubtful) args.ledger.abandoned(current.key, current.effect, current.position!)
}
