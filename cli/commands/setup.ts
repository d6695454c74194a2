import type { Command } from 'commander'
import { interruptible } from '../interruption.ts'
import { CommandFailure, type Terminal } from '../terminal.ts'

export const notes = `
Hosts need version 2.9 or newer. If there is none, or an outdated one, the pinned release goes to ~/.local/share/carillon/bin.
If that fails, a missing server comes from brew or apt-get (as root, or if sudo needs no password). An outdated one is used with a
warning. HTTPS_PROXY needs curl. carillon dev installs a server only if there is none; carillon host and startHost never do.
As root, the download is also copied to /usr/local/share/carillon/bin, for all users.
If CARILLON_NATS_SERVER is set, only that program is checked.`

/** `setup`: does what `npm start` does in a checkout, for users of the installed package. */
export function define(command: Command, terminal: Terminal): void {
  command
    .description(
      'Find a nats-server that hosts can use, or install one (a pinned release, or with apt or brew), and print its version and path.'
    )
    .action(async () => {
      const { version, path } = await natsServerFor(terminal, 'always')
      await terminal.output.write(`nats-server ${version}: ${path}\n`)
    })
}

/** @throws {CommandFailure} no nats-server was found, and none could be installed */
export async function natsServerFor(
  terminal: Terminal,
  replaces: 'always' | 'never'
): Promise<{ readonly version: string; readonly path: string }> {
  const { readyNatsServer } = await import('../../deploy/nats/nats-setup.ts')
  return await interruptible(terminal, async signal =>
    readyNatsServer({ say: line => void terminal.errors.write(`${line}\n`), signal, replaces }).catch((error: Error) => {
      throw new CommandFailure(error.message)
    })
  )
}
