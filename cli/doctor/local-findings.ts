import { bytesText } from '../../api/wording.ts'
import type { MachineFacts } from '../../model/machine-facts.ts'
import type { Finding } from '../../ops/findings/finding.ts'
import { machineFindings, type MachineFinding } from '../../ops/findings/machine-findings.ts'

/** What a host would find on the machine that runs the command. */
export interface LocalFacts {
  readonly machine: MachineFacts
  /** Address space that a host needs to start, in bytes. */
  readonly addressBytesNeeded: number
  /** One sentence for each port that a host needs but cannot open. */
  readonly ports: readonly string[]
  /** What is wrong with nats-server, with the remedy after a colon; undefined if a host can use it. */
  readonly natsServer: string | undefined
  /** What is wrong with the configuration; undefined if it is valid. */
  readonly configuration: string | undefined
  /** Why a host would refuse its data directory, and what to do. */
  readonly data?: string | undefined
  /** The hosts to join, if the data directory holds a cluster of one host. */
  readonly joinsAlone?: string | undefined
}

/**
 * What would keep a host from running on this machine.
 * @param hasCluster whether a cluster answers. If so, this machine may not be meant to run a host, so every finding
 * is only a warning
 */
export function localFindings(local: LocalFacts, nowMs: number, hasCluster: boolean): readonly Finding[] {
  const found = [
    ...startFindings(local),
    // `startFindings` already reports too little address space to start a host.
    ...machineFindings(local.machine, nowMs).filter(({ code }) => code !== 'address_space')
  ]
  return found.map(finding => ({
    ...finding,
    severity: hasCluster ? 'warning' : finding.severity,
    hosts: [],
    detail: `this machine: ${finding.detail}`
  }))
}

function startFindings(local: LocalFacts): MachineFinding[] {
  const { ports, natsServer, configuration, data, joinsAlone, machine, addressBytesNeeded } = local
  const found: MachineFinding[] = []
  const problem = (code: string, detail: string, remedy: string): void =>
    void found.push({ severity: 'problem', code, detail, remedy })
  if (configuration !== undefined)
    problem('configuration', `a host would refuse its configuration: ${configuration}`, 'run carillon config check')
  if (data !== undefined) problem('data_refused', `a host would not start: ${data}`, 'correct the settings name and data')
  if (joinsAlone !== undefined)
    found.push({
      severity: 'warning',
      code: 'own_cluster',
      detail: `the data directory holds a cluster of one host, which stops if ${joinsAlone} belongs to another cluster`,
      remedy: 'to join another cluster, use an empty data directory; to keep this data, leave out join'
    })
  if (natsServer !== undefined) problem('nats_server', natsServer, 'run carillon setup')
  for (const port of ports) problem('port_taken', port, 'end the other program, or give hosts another port')
  const { address_space_left_bytes: addresses } = machine
  if (addresses !== null && addresses < addressBytesNeeded)
    problem(
      'address_space',
      `a host needs ${bytesText(addressBytesNeeded)} of address space, and ${bytesText(Math.max(0, addresses))} are left`,
      'raise the limit (ulimit -v unlimited)'
    )
  return found
}
