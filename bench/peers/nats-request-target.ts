import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import { tokenUser } from '../../api/client/connection/client-login.ts'
import { terminateThread } from '../../runtime/threads/exit-guard.ts'
import type { NatsEcho } from './nats-echo-thread.ts'
import { NatsRequester } from './nats-requester.ts'
import { OperationFailure, type Target } from './target.ts'

export interface NatsRequestOptions {
  readonly servers: readonly string[]
  readonly token?: string | undefined
}

/**
 * The yardstick for latencies: one request and its reply between two threads, over the cluster's own nats-server.
 * The replying thread does nothing else.
 */
export async function openNatsRequest({ servers, token }: NatsRequestOptions): Promise<Target> {
  const credentials = token === undefined || token === '' ? {} : { user: tokenUser, password: token }
  // Both threads use the same server, since a route between two servers would add two hops.
  const first = servers.slice(0, 1)
  const requester = await NatsRequester.connect({ servers: first, ...credentials })
  const subject = `_INBOX.${randomBytes(8).toString('hex')}.echo`
  let thread: Worker | undefined
  const close = async (): Promise<void> => {
    if (thread !== undefined) await terminateThread(thread)
    await requester.close()
  }
  try {
    const workerData: NatsEcho = { servers: first, subject, ...credentials }
    thread = new Worker(new URL('./nats-echo-thread.js', import.meta.url), { workerData })
    // Rejects if the thread fails before it is ready.
    await once(thread, 'message')
  } catch (error) {
    await close()
    throw error
  }
  return {
    name: 'nats',
    version: requester.version,
    less: '',
    modes: [
      {
        name: '',
        promise: 'one request and its reply, nothing stored',
        request: async value => {
          const { data } = await requester.request(subject, value)
          if (data.length !== value.length)
            throw new OperationFailure('wrong_answer', 'the reply differs from the request in size')
        }
      }
    ],
    // Only the latency matters, so no CPU is counted.
    processes: async () => [],
    close
  }
}
