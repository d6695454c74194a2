import { bytesText } from '../../api/wording.ts'
import type { MachineFacts } from '../../model/machine-facts.ts'
import type { Finding } from '../../ops/findings/finding.ts'
import { found } from '../../ops/findings/health-table.ts'
import { machineFindings } from '../../ops/findings/machine-findings.ts'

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
  const findings = [
    ...startFindings(local),
    // `startFindings` already reports too little address space to start a host.
    ...machineFindings(local.machine, nowMs).filter(({ code }) => code !== 'address_space')
  ]
  return findings.map(finding => ({
    ...finding,
    ...(finding.headline !== undefined && { headline: `this machine: ${finding.headline}` }),
    severity: hasCluster ? 'warning' : finding.severity,
    detail: `this machine: ${finding.detail}`
  }))
}

function startFindings(local: LocalFacts): Finding[] {
  const { ports, natsServer, configuration, data, joinsAlone, machine, addressBytesNeeded } = local
  const left = Math.max(0, machine.address_space_left_bytes ?? Infinity)
  return [
    ...(configuration === undefined ? [] : found('configuration', `a host would refuse its configuration: ${configuration}`)),
    ...(data === undefined ? [] : found('data_refused', `a host would not start: ${data}`)),
    ...(joinsAlone === undefined
      ? []
      : found(
          'own_cluster',
          `the data directory belongs to a single-host cluster, and the host will stop if ${joinsAlone} belongs to another cluster`
        )),
    ...(natsServer === undefined ? [] : found('nats_server', natsServer)),
    ...ports.flatMap(port => found('port_taken', port)),
    ...(left >= addressBytesNeeded
      ? []
      : found(
          'address_space',
          `a host needs ${bytesText(addressBytesNeeded)} of address space, but only ${bytesText(left)} is left`
        ))
  ]
}
