import { connect as connectTcp } from 'node:net'
import { connectWith, loggedIn } from '../../api/client/client.ts'
import { clientSettings } from '../../api/client/client-options.ts'
import { authenticatorIn } from '../../bus/nats/nats-keys.ts'
import { limits } from '../../model/limits.ts'
import { defaultServers } from '../options.ts'
import { UsageError } from '../terminal.ts'
import type { Cluster, ClusterOptions } from './cluster.ts'
import { HostRequests } from './host-requests.ts'
import { HostSearch } from './host-search.ts'
import { StoreCluster } from './store-cluster.ts'

/** A cluster reached over NATS, with the same client that programs use. @throws {StoreError} none of its hosts answers */
export async function connectCluster({ onSilent = () => {}, ...options }: ClusterOptions): Promise<Cluster> {
  const { servers, token, tls, cluster, connectTimeoutMs, keyFile, inboxPrefix } = options
  const authenticator = keyFile && authenticatorIn(keyFile.kind, keyFile.text)
  if (typeof authenticator === 'string') throw new UsageError(`${keyFile?.source}, ${authenticator}.`)
  const isGuess = servers === defaultServers
  const connection = {
    servers: isGuess ? await listening(servers) : servers,
    cluster,
    name: 'carillon command line',
    tls,
    authenticator,
    inboxPrefix,
    connectTimeoutMs,
    // The cluster's own limit applies.
    pairBytesMax: limits.pairBytesCeiling,
    ...(token === '' ? {} : { token })
  }
  const settings = await loggedIn(clientSettings(connection))
  const search = new HostSearch(settings, isGuess, onSilent)
  try {
    await search.begin()
  } catch (error) {
    await search.close()
    throw error
  }
  const requests = new HostRequests(search)
  return new StoreCluster({
    silent: search.silent,
    store: () => connectWith({ ...settings, servers: search.contacts.map(({ server }) => server) }),
    admin: (name, request, timeoutMs, onSent) => requests.ask(name, request, timeoutMs, onSent),
    close: () => search.close()
  })
}

const probeTimeoutMs = 500

/**
 * Of the default addresses, picks the single host's if it listens, otherwise the local cluster's. They may belong to two
 * clusters, and the client would use them in any order.
 */
async function listening(servers: readonly string[]): Promise<readonly string[]> {
  const [single, ...local] = servers
  return (await isListening(new URL(single!))) ? [single!] : local
}

function isListening({ hostname, port }: URL): Promise<boolean> {
  return new Promise(resolve => {
    const socket = connectTcp({ host: hostname, port: Number(port), timeout: probeTimeoutMs })
    const end = (answer: boolean) => (): void => {
      socket.destroy()
      resolve(answer)
    }
    socket.once('connect', end(true)).once('error', end(false)).once('timeout', end(false))
  })
}
