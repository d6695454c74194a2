import { isStoppable } from '../../bus/server/nats-binary.ts'
import type { MachineFacts } from '../../model/machine-facts.ts'
import type { Finding } from './finding.ts'

/** What is wrong with the nats-server that a host runs, or would run. */
export function natsFindings({ nats_server_version: version }: MachineFacts): Omit<Finding, 'hosts'>[] {
  if (!version || !isStoppable({ version })) return []
  return [
    {
      severity: 'warning',
      code: 'nats_server_outdated',
      detail: `nats-server ${version} is outdated: other users of its machine can stop it`,
      remedy: 'run carillon setup as the host’s user, or name a current server in nats.server; then restart the host'
    }
  ]
}
