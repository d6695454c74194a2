import { StoreError } from '../../api/requests/errors.ts'
import type { ClusterFacts } from '../../ops/findings/cluster-findings.ts'
import { describeHealth, describeRing } from '../connection/cluster-shapes.ts'
import { withCluster, type AdminFlags } from '../options.ts'
import type { Terminal } from '../terminal.ts'
import type { SilentHost } from '../text/silent-host.ts'
import { checkedFacts } from './checked-facts.ts'
import type { DoctorFacts, Unanswered } from './findings.ts'
import { isHere, localFacts } from './local-machine.ts'

export interface DoctorFlags extends AdminFlags {
  readonly config?: string
}

/** Collects facts from the cluster and this machine. A cluster that does not answer is a finding, too. */
export async function doctorFacts(terminal: Terminal, flags: DoctorFlags): Promise<DoctorFacts> {
  let silent: readonly SilentHost[] = []
  let cluster: ClusterFacts | Unanswered
  try {
    cluster = await withCluster(
      terminal,
      flags,
      async connected => {
        const [about, ring, checked] = await Promise.all([
          describeHealth(connected, flags.timeout),
          describeRing(connected, flags.timeout),
          checkedFacts(connected, flags.timeout)
        ])
        silent = [...connected.silent]
        return { about, ring, ...checked }
      },
      false
    )
  } catch (error) {
    if (!(error instanceof StoreError)) throw error
    cluster = { code: error.code, error: error.message }
  }
  const hosts = 'about' in cluster ? cluster.about.hosts : []
  return {
    nowMs: terminal.clock.wallMs(),
    cluster,
    silent,
    // An embedded store needs no ports and no nats-server.
    local:
      flags.data !== undefined && flags.config === undefined
        ? undefined
        : await localFactsBeside(
            hosts.map(({ http }) => http),
            flags.config
          )
  }
}

/** If a host runs on this machine, it reports for itself, and holds its ports. A configuration that was named is still checked. */
async function localFactsBeside(hosts: readonly string[], config: string | undefined): Promise<DoctorFacts['local']> {
  if (!isHere(hosts)) return localFacts(config)
  return config === undefined ? undefined : { ...(await localFacts(config)), ports: [] }
}
