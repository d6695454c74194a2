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
Existing files are not overwritten: the command fails. The certificate of a host is also valid for localhost, 127.0.0.1 and ::1.
A new authority is valid for 20 years.`

/** `certificates DIR`: creates what a cluster needs for TLS, for operators who have no certificate authority of their own. */
export function define(command: Command, terminal: Terminal): void {
  command
    .argument('<DIR>', 'output directory; an authority that it already contains is reused')
    .description(
      'Create a private authority (ca.pem, ca-key.pem), and a certificate and key for each host (HOST.pem, HOST-key.pem) and user (user-NAME.pem, user-NAME-key.pem), with openssl. Keep ca-key.pem away from the hosts.'
    )
    .option('--hosts <NAMES>', 'addresses at which the hosts are reached, separated by commas', addressesOf)
    .option('--user <NAME>', 'a user who logs in with the certificate instead of a token; may be repeated', oneMore)
    .option('--cluster <NAME>', 'the cluster of the users', clusterOf, 'carillon')
    .option('--san <NAMES>', 'names and addresses to add to the certificate of every host, separated by commas', addressesOf)
    .addOption(wholeOption('--days <N>', 'days until the certificates expire', 1, daysMax).default(daysDefault))
    .action(async (directory: string, { hosts = [], user: users = [], cluster, san = [], days }: Flags) => {
      if (hosts.length === 0 && users.length === 0) throw new UsageError('there is nothing to create: give --hosts or --user')
      if (hosts.length === 0) refuseUnused(command, ['--san'], 'without --hosts')
      const warn = (text: string): void => void terminal.errors.write(`warning: ${text}\n`)
      const made = await makeCertificates({ directory, hosts, names: san, users, cluster, days, warn }).catch((error: Error) => {
        throw new CommandFailure(error.message)
      })
      await terminal.output.write(made.map(file => `${file}\n`).join(''))
    })
}
