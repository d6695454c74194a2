import type { RingView } from '../../../actors/ring/ring-view.ts'
import { portText, wrongPorts } from '../../../bus/nats/wrong-port.ts'
import { serviceSubjects } from '../../../bus/subjects/subject.ts'
import { isToken } from '../../../bus/bus.ts'
import { fault } from '../../../model/fault.ts'
import { pause } from '../../../runtime/time/clock.ts'
import { systemClock } from '../../../runtime/time/system-clock.ts'
import { onAbort } from '../../requests/abort.ts'
import { errorOf, type StoreError } from '../../requests/errors.ts'
import type { ClientSettings } from '../client-options.ts'
import { nearServerOf } from './near-server.ts'
import type { ServerConnection } from './server-connection.ts'

/*
 * Errors for the options `servers` and `cluster`, when they lead to something other than the wanted cluster's nats-servers.
 */

/** How long connecting may take before the ports are examined. Lower: more slow starts cost further connections. */
const examineAfterMs = 1_000
const answerMsMax = 1_000

export function wrongPortError(wrong: readonly string[]): StoreError {
  return errorOf(fault('unavailable', `${wrong.join('; ')}: use the NATS port of a host (nats.port, 7420 by default)`))
}

/**
 * Awaits an attempt to connect. If that fails or is slow, finds out whether the addresses are other ports of a host.
 * If only some are, `onWrong` is told which. `signal` ends the examination.
 * @throws {StoreError} without waiting for the attempt, if all addresses are wrong
 */
export async function checkingPorts<R>(
  attempt: Promise<R>,
  { servers, tls, connection }: Pick<ClientSettings, 'servers' | 'tls' | 'connection'>,
  { signal, onWrong }: { readonly signal?: AbortSignal; readonly onWrong?: (wrong: readonly string[]) => void } = {}
): Promise<R> {
  if (connection !== undefined || signal?.aborted === true) return attempt
  const [failed, over] = [new AbortController(), new AbortController()]
  const stopListening = signal && onAbort(signal, () => over.abort())
  const examined = pause(systemClock, examineAfterMs, failed.signal).then(async () => {
    const wrong = over.signal.aborted ? [] : await wrongPorts(servers, ['client', 'thread'], tls, over.signal)
    if (wrong.length === servers.length) throw wrongPortError(wrong)
    if (!over.signal.aborted) onWrong?.(wrong)
    return attempt
  })
  try {
    return await Promise.race([attempt.catch(() => (failed.abort(), examined)), examined])
  } finally {
    stopListening?.()
    over.abort()
    failed.abort()
  }
}

/**
 * The nats-servers to use instead of a data thread's port, which takes no requests for other threads.
 * @throws {StoreError} the ring names none that this client may use
 */
export function serversBehind(thread: string, view: RingView, settings: ClientSettings): readonly string[] {
  const servers = view.hosts.flatMap(({ name }) => nearServerOf(view, name, settings)?.url ?? [])
  if (servers.length === 0 || settings.connection !== undefined) throw wrongPortError([portText(thread, 'thread')])
  return servers
}

export interface OtherCluster {
  readonly text: string
  /** Whether the server belongs to a host of that cluster. The operator's own servers may carry several clusters. */
  readonly isCertain: boolean
}

/** Asks any host for the name of its cluster, by service discovery. @returns undefined unless one answers with another name */
export async function otherCluster(connection: ServerConnection, wanted: string): Promise<OtherCluster | undefined> {
  try {
    const reply = await connection.request(serviceSubjects('PING', 'carillon', '')[1]!, new Uint8Array(0), answerMsMax)
    const name = reply.json<{ readonly metadata?: { readonly cluster?: unknown } }>().metadata?.cluster
    if (typeof name !== 'string' || name === wanted || !isToken(name)) return undefined
    return {
      text: `the cluster at ${connection.address} is named ${name}, not ${wanted}: set the "cluster" option to ${name}`,
      isCertain: connection.isThread || connection.serverCluster.startsWith(name)
    }
  } catch {
    // No host answers, or this user may not ask.
    return undefined
  }
}
