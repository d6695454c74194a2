import type { ClientSettings } from '../../api/client/client-options.ts'
import { errorOf } from '../../api/requests/errors.ts'
import type { ThreadAddress } from '../../bus/bus.ts'
import { inboxPrefixOf } from '../../bus/nats/nats-login.ts'
import { linkSubject, subjectScheme } from '../../bus/subjects/subject.ts'
import { userToken } from '../../bus/subjects/user-subject.ts'
import { userOf } from '../../model/access/user-token.ts'
import { type CausalContext, decodeContext, encodeContext, join } from '../../model/causal-context.ts'
import { fault } from '../../model/fault.ts'
import { HttpRequester } from './http-requester.ts'
import { NatsRequester } from './nats-requester.ts'
import { type Door, OperationFailure, type Reply, type TargetMode, textOf } from './target.ts'

const noPayload = new Uint8Array(0)

/** What the benchmark has written to each key. In a bucket with siblings, a put needs it to replace the earlier value. */
export class Contexts {
  readonly #tokens = new Map<string, string>()

  of(key: string): string | undefined {
    return this.#tokens.get(key)
  }

  /** @param sent the context that the put was sent with; if the key has another one by now, two puts were concurrent */
  note(key: string, sent: string | undefined, received: string): void {
    const known = this.#tokens.get(key)
    const decoded = (token: string) => decodeContext(token) as CausalContext
    this.#tokens.set(
      key,
      known === undefined || known === sent ? received : encodeContext(join(decoded(known), decoded(received)))
    )
  }
}

export interface DoorTerms {
  readonly login: ClientSettings
  /** The host that gets the requests at its HTTP port or its first data thread. */
  readonly host: { readonly name: string; readonly http: string }
  readonly bucket: string
  /** Request options, by their names. */
  readonly reads: object | undefined
  readonly writes: object | undefined
  /** Undefined if puts replace values without a context. */
  readonly contexts: Contexts | undefined
  /** Whether each write is a set, which replaces whatever the key holds. */
  readonly isSet?: boolean
  /** Of the values. Default: bytes. */
  readonly contentType?: string | undefined
}

export type OpenDoor = Required<Pick<TargetMode, 'get' | 'put'>> & { close(): Promise<void> | void }

/** One request and its reply. Without a value it is a get. */
type Send = (key: string, value: Uint8Array | undefined, headers: string) => Promise<Reply>

/** Connects to a door as an application without the TypeScript client does. @throws {StoreError} it cannot be reached */
export async function openDoor(door: Exclude<Door, 'client'>, terms: DoorTerms): Promise<OpenDoor> {
  try {
    return door === 'http' ? await openHttp(terms) : await openNats(terms, door === 'thread')
  } catch (error) {
    const detail = `the ${door} door cannot be measured: ${(error as Error).message}`
    throw errorOf(fault('unavailable', `${detail}; check that this machine can reach its port, or choose another door`))
  }
}

async function openNats(terms: DoorTerms, isAtThread: boolean): Promise<OpenDoor> {
  const { login, host, bucket, isSet = false, contentType } = terms
  const user = userOf(login.user, login.password)
  const options = { ...login, inboxPrefix: inboxPrefixOf(login) }
  let requester = await NatsRequester.connect(options)
  if (isAtThread) {
    const atServer = requester
    const subject = linkSubject(subjectScheme(login.cluster, 'c', user), `${host.name}.data-0` as ThreadAddress)
    const { data } = await atServer.request(subject, noPayload).finally(() => void atServer.close())
    const { url } = JSON.parse(data.toString()) as { readonly url: string }
    requester = await NatsRequester.connect({ ...options, servers: [url] })
  }
  const base = `${login.cluster}.kv.${user === undefined ? '' : `${userToken(user)}.`}`
  const [getAt, putAt] = [`${base}get.${bucket}.`, `${base}${isSet ? 'set' : 'put'}.${bucket}.`]
  const type = contentType === undefined ? '' : `Content-Type: ${contentType}\r\n`
  const send: Send = (key, value, headers) =>
    value === undefined
      ? requester.request(getAt + key, noPayload, headers)
      : requester.request(putAt + key, value, headers + type)
  const statusOf = ({ head }: Reply): number => Number(/^Nats-Service-Error-Code: *(\d+)/m.exec(head)?.[1] ?? 200)
  return { ...operationsOf(send, statusOf, terms), close: () => requester.close() }
}

async function openHttp(terms: DoorTerms): Promise<OpenDoor> {
  const { login, host, bucket, isSet = false, contentType = 'application/octet-stream' } = terms
  if (!/:[1-9]\d*$/.test(host.http)) throw new Error(`the ring has no HTTP port of ${host.name}, since its http.port is 0`)
  const requester = new HttpRequester(
    host.http,
    login.password === undefined ? '' : `Authorization: Bearer ${login.password}\r\n`,
    login.tls
  )
  await requester.request('GET', '/healthz')
  const path = `/api/v1/buckets/${bucket}/keys/`
  const query = isSet ? '?replace=true' : ''
  const send: Send = (key, value, headers) =>
    value === undefined
      ? requester.request('GET', path + key, undefined, headers)
      : requester.request('PUT', path + key + query, textOf(value), `${headers}Content-Type: ${contentType}\r\n`)
  return { ...operationsOf(send, ({ head }) => Number(head.slice(9, 12)), terms), close: () => requester.close() }
}

/** Both protocols have the same headers, and the same statuses and bodies for errors. */
function operationsOf(send: Send, statusOf: (reply: Reply) => number, { reads, writes, contexts }: DoorTerms) {
  const [readHeaders, writeHeaders] = [headersOf(reads), headersOf(writes)]
  return {
    async get(key: string) {
      const reply = await send(key, undefined, readHeaders)
      const status = statusOf(reply)
      if (status >= 400 && status !== 404) throw failureOf(status, reply)
      return status === 404 ? undefined : reply.data
    },
    async put(key: string, value: Uint8Array) {
      const sent = contexts?.of(key)
      const reply = await send(key, value, sent === undefined ? writeHeaders : `${writeHeaders}Carillon-Context: ${sent}\r\n`)
      const status = statusOf(reply)
      if (status >= 400) throw failureOf(status, reply)
      contexts?.note(key, sent, /^carillon-context: *(\S+)/im.exec(reply.head)![1]!)
    }
  }
}

function headersOf(options: object = {}): string {
  const given = Object.entries(options).filter(([, value]) => value !== undefined)
  return given.map(([name, value]) => `Carillon-${name}: ${value}\r\n`).join('')
}

function failureOf(status: number, { data }: Reply): OperationFailure {
  const text = data.toString()
  return new OperationFailure(/"code":"(\w+)"/.exec(text)?.[1] ?? `status_${status}`, text)
}
