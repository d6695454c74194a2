import type { Command } from 'commander'
import { makeCertificates } from '../../deploy/security/certificates.ts'
import { clusterOf, oneMore, refuseUnused, wholeOption, addressesOf } from '../options.ts'
import { CommandFailure, type Terminal, UsageError } from '../terminal.ts'

interface Flags {
  readonly hosts?: readonly string[]
  readonly user?: readonly string[]
  readonly cluster: string
  readonly san?: readonly string[]
  readonly days: number
}

const daysDefault = 365
const daysMax = 3_650

export const notes = `
The command fails rather than overwrite an existing file. Each host certificate is also valid for localhost, 127.0.0.1 and ::1. A
new certificate authority is valid for 20 years.`

/** `certificates DIR`: creates what a cluster needs for TLS, for operators who have no certificate authority of their own. */
export function define(command: Command, terminal: Terminal): void {
  command
    .argument('<DIR>', 'output directory; if it already contains a certificate authority, that one is used')
    .description(
      'Use openssl to create a private certificate authority (ca.pem, ca-key.pem), and a certificate and key for each host (HOST.pem, HOST-key.pem) and each user (user-NAME.pem, user-NAME-key.pem). Do not store ca-key.pem on the hosts.'
    )
    .option('--hosts <NAMES>', 'comma-separated addresses at which the hosts can be reached', addressesOf)
    .option(
      '--user <NAME>',
      'create a certificate with which this user can log in instead of with a token; may be repeated',
      oneMore
    )
    .option('--cluster <NAME>', 'name of the cluster that the users belong to', clusterOf, 'carillon')
    .option('--san <NAMES>', 'comma-separated names and addresses to add to every host certificate', addressesOf)
    .addOption(wholeOption('--days <N>', 'days until the certificates expire', 1, daysMax).default(daysDefault))
    .action(async (directory: string, { hosts = [], user: users = [], cluster, san = [], days }: Flags) => {
      if (hosts.length === 0 && users.length === 0)
        throw new UsageError('no hosts or users were specified: give --hosts or --user')
      if (hosts.length === 0) refuseUnused(command, ['--san'], 'without --hosts')
      const warn = (text: string): void => void terminal.errors.write(`warning: ${text}\n`)
      const made = await makeCertificates({ directory, hosts, names: san, users, cluster, days, warn }).catch((error: Error) => {
        throw new CommandFailure(error.message)
      })
      await terminal.output.write(made.map(file => `${file}\n`).join(''))
    })
}
