import { connect, headers } from 'nats'
import { StoreError } from '../api/requests/errors.ts'
import type { Store } from '../api/client/store.ts'
import type { ChaosHost } from './chaos-host.ts'

export const doors = ['client', 'nats', 'http'] as const
export type Door = (typeof doors)[number]

/** Longer than any run, so that a touch shows as an expiry and removes nothing. */
const touchSeconds = 1_000_000
const httpMethods = { set: 'PUT', delete: 'DELETE', touch: 'PATCH' } as const

/** A write that takes its context only on arrival. */
export interface Write {
  readonly operation: 'set' | 'delete' | 'touch'
  readonly bucket: string
  readonly key: string
  /** Only a set uses it. */
  readonly value: string
  readonly timeoutMs: number
  /** How long a plain caller listens for the reply. After that, an HTTP caller closes its connection. */
  readonly listensMs: number
  /** Whether a plain caller sends `Carillon-Deadline`. */
  readonly hasDeadline: boolean
}

/** `invalid`: the host did not understand the request, which therefore tested nothing. */
export type Ending = 'acknowledged' | 'failed' | 'invalid' | 'unanswered'

export interface Callers extends Readonly<Record<Door, (write: Write) => Promise<Ending>>> {
  close(): Promise<void>
}

/** A caller for each door. The plain ones ask this host and never retry. The TypeScript client chooses its hosts itself. */
export async function callersAt(host: ChaosHost, store: Store): Promise<Callers> {
  const connection = await connect({ servers: host.nats, reconnect: false, ignoreClusterUpdates: true })
  return {
    client: write => byClient(store, write),
    http: write => byHttp(host, write),
    nats(write) {
      const sent = headers()
      for (const [name, value] of Object.entries(headersOf(write))) sent.set(name, value)
      const subject = `carillon.kv.${write.operation}.${write.bucket}.${write.key}`
      return connection.request(subject, bodyOf(write) ?? '', { headers: sent, timeout: write.listensMs }).then(
        reply => endingOf(Number(reply.headers?.get('Nats-Service-Error-Code') || 200)),
        () => 'unanswered'
      )
    },
    close: () => connection.close()
  }
}

async function byClient(store: Store, { operation, bucket: name, key, value, timeoutMs }: Write): Promise<Ending> {
  const bucket = store.bucket(name)
  try {
    if (operation === 'set') await bucket.set(key, value, { timeoutMs })
    else if (operation === 'delete') await bucket.delete(key, { timeoutMs })
    else await bucket.touch(key, touchSeconds, { timeoutMs })
    return 'acknowledged'
  } catch (error) {
    return error instanceof StoreError && error.code !== 'bad_request' ? 'failed' : 'invalid'
  }
}

async function byHttp(host: ChaosHost, write: Write): Promise<Ending> {
  const { operation, bucket, key, listensMs } = write
  const url = `${host.http}/api/v1/buckets/${bucket}/keys/${key}${operation === 'set' ? '?replace=true' : ''}`
  const request = { method: httpMethods[operation], headers: headersOf(write), body: bodyOf(write) }
  try {
    const response = await fetch(url, { ...request, signal: AbortSignal.timeout(listensMs) })
    await response.arrayBuffer()
    return endingOf(response.status)
  } catch {
    return 'unanswered'
  }
}

function headersOf({ operation, timeoutMs, hasDeadline }: Write): Record<string, string> {
  return {
    'Carillon-Timeout': String(timeoutMs),
    ...(hasDeadline && { 'Carillon-Deadline': String(Date.now() + timeoutMs) }),
    ...(operation === 'set' && { 'Content-Type': 'application/json' }),
    ...(operation === 'touch' && { 'Carillon-TTL': String(touchSeconds) })
  }
}

function bodyOf({ operation, value }: Write): string | null {
  return operation === 'set' ? JSON.stringify(value) : null
}

function endingOf(status: number): Ending {
  if (status < 300) return 'acknowledged'
  return status === 400 ? 'invalid' : 'failed'
}
