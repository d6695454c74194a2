import { join } from 'node:path'
import type { Command } from 'commander'
import { hostPort } from '../../bus/nats-tls.ts'
import { type ClusterSetUp, setUpCluster } from '../../deploy/security/cluster-set-up.ts'
import { clusterOf, wholeOption, addressesOf } from '../options.ts'
import { CommandFailure, type Terminal } from '../terminal.ts'

interface Flags {
  readonly hosts: readonly string[]
  readonly cluster: string
  readonly days: number
  readonly json?: boolean
}

const directoryDefault = 'carillon-cluster'
/** The configuration that `init` writes keeps the default ports. */
const [natsPort, routePort] = [7420, 7620]

export const notes = `
The token goes to standard output, the next steps to standard error. git and npm leave the directory out.

--json prints {token, hosts: [{address, name, folder}], authority}.`

/** `init [DIR]`: creates authority, certificates, secrets and settings for a new cluster. */
export function define(command: Command, terminal: Terminal): void {
  command
    .argument('[DIR]', 'output directory; it must not exist, or be empty', directoryDefault)
    .description(
      'Create what the hosts of a new cluster need to run beyond this machine: a private authority, certificates, secrets and a configuration for each host. It prints the admin’s token once. Needs openssl.'
    )
    .requiredOption('--hosts <NAMES>', 'addresses at which the hosts are reached, separated by commas', addressesOf)
    .option('--cluster <NAME>', 'the cluster’s name', clusterOf, 'carillon')
    .addOption(wholeOption('--days <N>', 'days until the certificates expire', 1, 3_650).default(365))
    .option('--json', 'print JSON')
    .action(async (directory: string, { hosts, cluster, days, json }: Flags) => {
      const made = await setUpCluster({ directory, cluster, hosts, days, routePort }).catch((error: Error) => {
        throw new CommandFailure(error.message)
      })
      if (json === true) return terminal.output.write(`${JSON.stringify(made)}\n`)
      await terminal.output.write(`${made.token}\n`)
      await terminal.errors.write(nextSteps(directory, made))
    })
}

function nextSteps(directory: string, { hosts, authority }: ClusterSetUp): string {
  const servers = hosts.map(({ address }) => `tls://${hostPort(address, natsPort)}`).join()
  const folders = hosts.map(({ folder, address }) => `     ${folder}  →  ${address}`).join('\n')
  return `
This is the admin's token. It is not shown again; hosts keep it in their folders. Next:

  1. Copy each folder to its host, and delete it here:
${folders}
  2. On each host, the first one first: cd into the folder, then run
     carillon host
  3. Move ${authority} to a safe place. Anyone who has its key can make certificates for hosts.
  4. Here, with the token in the environment:
     export CARILLON_SERVERS=${servers}
     export CARILLON_TLS_CA=${join(directory, 'ca.pem')}
     read -rs CARILLON_TOKEN && export CARILLON_TOKEN
     carillon status
  5. Give each application a user of its own, not this token:
     carillon user add NAME --role writer --grant BUCKET
`
}
