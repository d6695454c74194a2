import type { CoordinatorMessage } from '../../actors/coordinator/coordinator-protocol.ts'
import type { ListSlow, RequestSpan, SlowListed, SlowOrder, SlowRequest } from '../../actors/coordinator/tracing/slow-protocol.ts'
import type { HostView } from '../../actors/ring/ring-view.ts'
import { type Address, actorOf, addressOf, hostOf, refTo, threadAddressOf } from '../../bus/bus.ts'
import { bucketOf, keyBytesOf } from '../../model/key.ts'
import { badRequest } from '../../api/requests/errors.ts'
import type { StoreCore, WithoutReplyTo } from '../../api/requests/store-core.ts'
import { textOfKey } from '../../api/key-text.ts'
import { answered } from '../host-questions.ts'

export interface SlowQuery {
  readonly order: SlowOrder
  readonly requestsMax: number
  /** Id of a single request; '' for all. */
  readonly id: string
}

export interface SpanShown {
  readonly step: RequestSpan['step']
  readonly host: string
  readonly role: RequestSpan['role']
  readonly start_ms: number
  /** Duration of the step; null if it had not ended when the request was last inspected. */
  readonly ms: number | null
  readonly hedge: boolean
  readonly trouble: string
}

/** A slow or failed request. */
export interface SlowRequestShown {
  readonly id: string
  /** When the client sent the request. */
  readonly at: string
  readonly operation: SlowRequest['operation']
  readonly bucket: string
  /** The key, or `key_base64` if it is not text. */
  readonly key?: string
  readonly key_base64?: string
  /** Time until the reply, in milliseconds. */
  readonly ms: number
  /** Code of the error; null if the request succeeded. */
  readonly code: string | null
  readonly detail: string
  /** Host of the coordinator. */
  readonly host: string
  /** Interface through which the request came: `client` is a TypeScript client, `host` another datacenter. */
  readonly door: 'http' | 'nats' | 'client' | 'host'
  /** Host of that interface; null for a TypeScript client. */
  readonly door_host: string | null
  readonly spans: readonly SpanShown[]
}

export interface SlowShown {
  readonly requests: readonly SlowRequestShown[]
  readonly hosts: readonly SlowHost[]
}

export interface SlowHost {
  readonly host: string
  /** Whether all its threads answered. Hosts of earlier releases do not. */
  readonly reached: boolean
  /** The host's setting `slowRequestMs`; null if no thread answered. */
  readonly slow_request_ms: number | null
}

const idCharactersMax = 64

/**
 * Asks all coordinators in parallel, so that a silent host does not hold up the others. The result names silent hosts.
 * @throws {StoreError} the query is not valid
 */
export async function slowRequestsOf(
  core: StoreCore,
  hosts: readonly HostView[],
  { order, requestsMax, id }: SlowQuery,
  timeoutMs: number
): Promise<SlowShown> {
  if (id.length > idCharactersMax) throw badRequest(`the id has ${id.length} characters, over the limit of ${idCharactersMax}`)
  const question: WithoutReplyTo<ListSlow> = { kind: 'list-slow', order, requestsMax, id }
  const answers = await Promise.all(hosts.map(host => askHost(core, host, question, timeoutMs)))
  const requests = answers.flatMap(({ requests }) => requests)
  requests.sort((one, other) => (order === 'latest' ? other.at.localeCompare(one.at) : other.ms - one.ms))
  return { requests: requests.slice(0, requestsMax), hosts: answers.map(({ about }) => about) }
}

async function askHost(
  core: StoreCore,
  { name, threads }: HostView,
  question: WithoutReplyTo<CoordinatorMessage>,
  timeoutMs: number
): Promise<{ readonly about: SlowHost; readonly requests: readonly SlowRequestShown[] }> {
  const lists = await Promise.all(
    Array.from({ length: threads }, (_, thread) => {
      const to = refTo(addressOf(threadAddressOf(name, `data-${thread}`), 'coordinator'))
      return answered(core.ask<SlowListed>(to, question, timeoutMs))
    })
  )
  const replies = lists.flatMap(list => list ?? [])
  return {
    about: { host: name, reached: replies.length === threads, slow_request_ms: replies[0]?.fromMs ?? null },
    requests: replies.flatMap(({ requests }) => requests.map(request => shownOf(name, request)))
  }
}

function shownOf(host: string, { id, operation, key, from, atMs, ms, code, detail, spans }: SlowRequest): SlowRequestShown {
  const bytes = keyBytesOf(key)
  const text = textOfKey(bytes)
  return {
    id,
    at: new Date(atMs).toISOString(),
    operation,
    bucket: bucketOf(key),
    ...(text === undefined ? { key_base64: bytes.toString('base64') } : { key: text }),
    ms: rounded(ms),
    code: code ?? null,
    detail,
    host,
    ...doorOf(from),
    spans: spans.map(({ step, host, role, startMs, ms, isHedge, trouble }) => ({
      step,
      host,
      role,
      start_ms: rounded(startMs),
      ms: ms === null ? null : rounded(ms),
      hedge: isHedge,
      trouble
    }))
  }
}

function doorOf(from: string): Pick<SlowRequestShown, 'door' | 'door_host'> {
  if (from === 'client') return { door: 'client', door_host: null }
  const address = from as Address
  const actor = actorOf(address)
  return { door: actor === 'store' ? 'http' : actor === 'nats-door' ? 'nats' : 'host', door_host: hostOf(address) }
}

function rounded(ms: number): number {
  return Math.round(ms * 100) / 100
}
