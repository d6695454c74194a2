import type { RingView } from '../actors/ring/ring-view.ts'
import type { Message, Ref } from '../bus/bus.ts'
import type { CausalContext } from '../model/causal-context.ts'
import { type Key, keyText } from '../model/key.ts'
import type { Siblings } from '../model/versions/siblings.ts'
import { decodeSiblings } from '../model/versions/siblings-codec.ts'
import type { RunObserver } from './run.ts'
import { contextText, siblingsText } from './checks/store-check.ts'
import type { SeenMessage } from './cluster/watched-system.ts'

/** Maximum number of requests that are remembered to recognise their replies. At the limit, all are forgotten. */
const openMax = 100_000

type Fields = Message & {
  readonly key?: Key
  readonly siblings?: Uint8Array
  readonly context?: CausalContext
  readonly value?: Uint8Array
  readonly fault?: { readonly code: string; readonly detail: string }
  readonly pairs?: readonly { readonly key: Key }[]
  readonly view?: Pick<RingView, 'epoch' | 'moving' | 'revision'>
}

/**
 * A run as text, one line per message with time, sender, receiver and content. With a key, it only includes the requests for that
 * key, their consequences, and the faults.
 */
export class TraceLog implements RunObserver {
  readonly #write: (line: string) => void
  readonly #key: Key | undefined
  /** Key of each open request, by the address for its reply. */
  readonly #open = new Map<string, Key>()

  constructor(write: (line: string) => void, key?: Key) {
    this.#write = write
    this.#key = key
  }

  readonly onFault = (atMs: number, text: string): void => this.#write(`${timeText(atMs)} ==== ${text}`)

  readonly onMessage = ({ atMs, from, to, message, isArrival }: SeenMessage): void => {
    const fields = message as Fields
    const key = fields.key ?? this.#open.get(idOf(to))
    if (fields.key !== undefined && message.replyTo !== undefined) this.#expect(message.replyTo, fields.key)
    if (this.#key !== undefined && key !== this.#key && fields.pairs?.some(pair => pair.key === this.#key) !== true) return
    const way = isArrival ? `→ ${to.address}` : `${from ?? '?'} → ${to.address}`
    this.#write(`${timeText(atMs)} ${isArrival ? 'in ' : ''}${way} ${to.correlation} ${messageText(fields, key)}`)
  }

  #expect(replyTo: Ref, key: Key): void {
    if (this.#open.size >= openMax) this.#open.clear()
    this.#open.set(idOf(replyTo), key)
  }
}

function idOf(ref: Ref): string {
  return `${ref.address} ${ref.incarnation} ${ref.correlation}`
}

function timeText(atMs: number): string {
  return `${(atMs / 1000).toFixed(6).padStart(12)} s`
}

function messageText(message: Fields, key: Key | undefined): string {
  const parts: string[] = [message.kind]
  if (key !== undefined) parts.push(keyText(key))
  if (message.value !== undefined) parts.push(`value ${Buffer.from(message.value).toString().slice(0, 40)}`)
  if (message.siblings !== undefined) parts.push(recordText(message.siblings))
  if (message.context !== undefined) parts.push(`context ${contextText(message.context)}`)
  if (message.view !== undefined) parts.push(`${message.view.epoch}/${message.view.moving}, revision ${message.view.revision}`)
  if (message.fault !== undefined) parts.push(`${message.fault.code}: ${message.fault.detail}`)
  return parts.join(' ')
}

function recordText(bytes: Uint8Array): string {
  if (bytes.length === 0) return '{}'
  let siblings: Siblings
  try {
    siblings = decodeSiblings(bytes)
  } catch {
    return `${bytes.length} bytes`
  }
  return siblingsText(siblings)
}
