import type { Command } from 'commander'
import { interruptible } from '../interruption.ts'
import { CommandFailure, type Terminal } from '../terminal.ts'

export const notes = `
Hosts need nats-server 2.9 or newer. If it is missing or outdated, the command downloads a pinned release to
~/.local/share/carillon/bin. If the download fails, a missing server is installed with brew or apt-get (as root, or if sudo needs
no password), and an outdated server is used with a warning. Downloading through HTTPS_PROXY requires curl. carillon dev installs
a server only if there is none; carillon host and startHost never install one.

When run as root, the command also copies the download to /usr/local/share/carillon/bin, for all users. If CARILLON_NATS_SERVER is
set, only that program is checked.`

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
