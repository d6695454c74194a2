import { badRequest } from '../../api/requests/errors.ts'
import type { BenchOptions, BenchPlan } from './bench-options.ts'
import { openCarillon } from './carillon-target.ts'
import { openNatsRequest } from './nats-request-target.ts'
import { PeerMissing, type OpenTarget, type SkippedPeer, type Target, type TargetSetting } from './target.ts'

/** All systems that a run has opened. The run must call `close`, even if it fails. */
export class OpenedTargets {
  readonly #targets: Target[] = []
  readonly #closers: (() => Promise<void>)[] = []

  get targets(): readonly Target[] {
    return this.#targets
  }

  add(target: Target): void {
    this.#targets.push(target)
    this.atClose(() => target.close())
  }

  /** Have `close` call this function, before those that were added earlier. */
  atClose(closer: () => Promise<void>): void {
    this.#closers.push(closer)
  }

  /** Close everything, the last one first, even if some of it fails to close. @throws the first error */
  async close(): Promise<void> {
    let failure: { readonly error: unknown } | undefined
    for (let closer = this.#closers.pop(); closer !== undefined; closer = this.#closers.pop()) {
      try {
        await closer()
      } catch (error) {
        failure ??= { error }
      }
    }
    if (failure !== undefined) throw failure.error
  }
}

/**
 * Connect to this store, and start a cluster first if no servers are given. With peers, also open the yardstick for latencies.
 * @throws {StoreError} the cluster does not start or does not answer
 */
export async function openOwn(options: BenchOptions, plan: BenchPlan, opened: OpenedTargets): Promise<void> {
  const { startCluster, token, tls, cluster, r, w, durability, readsFrom, bucket = 'bench', version = '' } = options
  const { keys, valueBytes } = plan
  let servers = options.servers ?? []
  if (servers.length === 0) {
    if (startCluster === undefined) throw badRequest('there is no cluster to measure: give servers or startCluster')
    if (options.signal?.aborted === true) return
    options.onProgress?.('starting a temporary cluster')
    const started = await startCluster()
    opened.atClose(() => started.stop())
    servers = started.servers
  }
  if (options.signal?.aborted === true) return
  const { doors } = plan
  // A sustained load takes minutes for each mode, and several doors are modes enough.
  const hasVariants = Object.keys(options.peers ?? {}).length > 0 && plan.run !== 'sustained' && doors.join() === 'client'
  const isEmpty = options.servers === undefined || options.servers.length === 0
  const shared = { servers, token, tls, cluster, r, w, durability, readsFrom, bucket, keys, valueBytes, version }
  opened.add(await openCarillon({ ...shared, doors, hasVariants, isEmpty, connectTimeoutMs: options.connectTimeoutMs }))
  // The yardstick runs without TLS, so a cluster with TLS cannot be compared with it.
  if (hasVariants && tls === undefined && plan.rate === 0 && plan.inFlight.includes(1))
    opened.add(await openNatsRequest({ servers, token }))
}

/**
 * Start each peer, and skip those that cannot be started.
 * @returns the skipped ones
 */
export async function openPeers(
  peers: Readonly<Record<string, OpenTarget>>,
  setting: TargetSetting,
  opened: OpenedTargets,
  onProgress: (line: string) => void
): Promise<readonly SkippedPeer[]> {
  const skipped: SkippedPeer[] = []
  const isStopped = () => setting.signal?.aborted === true
  for (const [peer, open] of Object.entries(peers)) {
    if (isStopped()) break
    onProgress(`starting ${peer}`)
    try {
      opened.add(await open(setting))
    } catch (error) {
      // The interruption caused the error, not the peer.
      if (isStopped()) break
      const reason = error instanceof Error ? error.message : String(error)
      skipped.push({ peer, reason, is_failure: !(error instanceof PeerMissing) })
      onProgress(`${peer} is skipped: ${reason}`)
    }
  }
  return skipped
}
