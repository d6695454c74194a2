import type { CoordinatorMessage, StoreReply } from '../actors/coordinator/coordinator-protocol.ts'
import { addressOf, type Ref, refTo, threadAddressOf } from '../bus/bus.ts'
import { type Key, keyOfText } from '../model/key.ts'
import { mutationType } from '../model/mergeable/mutation.ts'
import type { Behaviour, Context, TimerId } from '../runtime/actor.ts'
import { plainPut } from './plain-put.ts'
import type { TallyLedger } from './tally-ledger.ts'

export interface TallyArguments {
  readonly name: string
  readonly hosts: () => readonly string[]
  readonly threads: number
  readonly ledger: TallyLedger
  /** No operation starts after this time. */
  readonly untilMs: number
  /** Mean pause between two operations. */
  readonly pauseMs: number
}

type TallyMessage = StoreReply | { readonly kind: 'next' | 'again' } | { readonly kind: 'give-up'; readonly request: number }

interface Operation {
  readonly key: Key
  readonly body: string
  /** The element to add or remove; undefined for an increment. */
  readonly element: string | undefined
  readonly isRemoval: boolean
  /** For an increment, its sequence number among this client's increments of the key. */
  readonly number: number
  /** Whether an attempt may have had an effect. */
  isDoubtful: boolean
}

interface TallyState {
  readonly args: TallyArguments
  operations: number
  request: number
  current: Operation | undefined
  giveUp: TimerId
  /** Increments so far, for each key. */
  readonly increments: number[]
  /** Elements that this client has added, with their keys. */
  readonly own: (readonly [Key, string])[]
}

type TallyContext = Context<TallyMessage, undefined>

const requestMs = 1_000
const giveUpMs = 1_200
const retryMs = 50
const keysPerBucket = 2
const removalShare = 0.3

/**
 * Increments counters, and adds and removes set elements, using primaries only. It retries an operation with the same id at
 * random hosts until it is acknowledged, so each operation must count exactly once.
 */
export const tallyClient: Behaviour<TallyState, TallyMessage, TallyArguments, undefined> = {
  kind: 'tally-client',

  start(args, context) {
    context.after(args.pauseMs * context.random(), { kind: 'next' })
    return {
      args,
      operations: 0,
      request: 0,
      current: undefined,
      giveUp: 0,
      increments: Array.from({ length: keysPerBucket }, () => 0),
      own: []
    }
  },

  receive(state, message, context) {
    switch (message.kind) {
      case 'next':
        if (context.now() >= state.args.untilMs) return
        state.current = randomOperation(state, context)
        return ask(state, context)
      case 'again':
        return ask(state, context)
      case 'give-up':
        if (message.request === state.request) retry(state, true, context)
        return
      default:
        if (context.correlation !== state.request || state.current === undefined) return
        context.cancel(state.giveUp)
        if (message.kind === 'written') return acknowledged(state, state.current, context)
        retry(state, message.kind === 'refused' && message.fault.outcome !== 'refused', context)
    }
  },

  undelivered(state, _reason, context) {
    if (context.correlation !== state.request || state.current === undefined) return
    context.cancel(state.giveUp)
    retry(state, true, context)
  }
}

function randomOperation(state: TallyState, context: TallyContext): Operation {
  const id = `${state.args.name}:${++state.operations}`
  const index = Math.floor(context.random() * keysPerBucket)
  const common = { isRemoval: false, isDoubtful: false, number: 0 }
  if (context.random() < 0.5) {
    const number = (state.increments[index]! += 1)
    const body = JSON.stringify({ increment: 1, id: `${state.args.name}:${number}` })
    return { ...common, key: keyOfText('tally', `k${index}`), body, element: undefined, number }
  }
  const at = Math.floor(context.random() * state.own.length)
  const [own] = context.random() < removalShare ? state.own.splice(at, 1) : []
  if (own === undefined)
    return { ...common, key: keyOfText('basket', `k${index}`), body: JSON.stringify({ add: [id], id }), element: id }
  const [key, element] = own
  return { ...common, key, body: JSON.stringify({ remove: [element], id }), element, isRemoval: true }
}

function ask(state: TallyState, context: TallyContext): void {
  const { args, current } = state
  if (current === undefined) return
  const hosts = args.hosts()
  const host = hosts[Math.floor(context.random() * hosts.length)]!
  const thread = threadAddressOf(host, `data-${Math.floor(context.random() * args.threads)}`)
  const to: Ref<CoordinatorMessage> = refTo(addressOf(thread, 'coordinator'))
  const replyTo = context.replyRef<StoreReply>(++state.request)
  const put = plainPut({ key: current.key, value: Buffer.from(current.body), replyTo })
  context.send(to, { ...put, contentType: mutationType, options: { sloppy: false } }, requestMs)
  state.giveUp = context.after(giveUpMs, { kind: 'give-up', request: state.request })
}

function acknowledged(
  state: TallyState,
  { key, element, isRemoval, isDoubtful, number }: Operation,
  context: TallyContext
): void {
  const tally = state.args.ledger.of(key)
  if (element === undefined) {
    const { name: client } = state.args
    tally.acknowledged++
    tally.last.set(client, number)
    if (isDoubtful) tally.repeated.push({ client, number })
  } else tally.elements.set(element, isRemoval ? 'removed' : 'added')
  // A second copy of a retried addition may be on a host that is down, where a removal would miss it.
  if (element !== undefined && !isRemoval && !isDoubtful) state.own.push([key, element])
  state.current = undefined
  context.after(2 * state.args.pauseMs * context.random(), { kind: 'next' })
}

function retry(state: TallyState, isDoubtful: boolean, context: TallyContext): void {
  const { current, args } = state
  if (current === undefined) return
  current.isDoubtful ||= isDoubtful
  if (context.now() < args.untilMs) return void context.after(retryMs * (1 + context.random()), { kind: 'again' })
  state.current = undefined
  if (!current.isDoubtful) return
  const tally = args.ledger.of(current.key)
  if (current.element === undefined) tally.open++
  else tally.elements.delete(current.element)
}
