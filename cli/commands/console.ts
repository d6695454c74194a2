import { once } from 'node:events'
import type { Command } from 'commander'
import { printable } from '../../api/wording.ts'
import type { DirectoryFlags } from '../connection/directory-store.ts'
import { interruptible } from '../interruption.ts'
import { addDirectoryOptions, wholeOption } from '../options.ts'
import { type Terminal, UsageError } from '../terminal.ts'

interface Flags extends DirectoryFlags {
  readonly port: number
}

export const notes = `
The console listens only on 127.0.0.1. Its link contains a token that allows reading and changing all data until the command
ends. While the console is running, a program can open the store only with shared: true.

--json prints {url, http, token}; http is the address of the HTTP API.`

export function define(command: Command, terminal: Terminal): void {
  addDirectoryOptions(command)
    .description('Serve the web console for an embedded store, and print its link. Press Ctrl-C to stop.')
    .addOption(wholeOption('--port <PORT>', 'port to listen on; 0 picks a free port', 0, 65_535).default(0))
    .option('--json', 'print the output as JSON')
    .action((flags: Flags) => interruptible(terminal, signal => serve(terminal, flags, once(signal, 'abort'))))
}

async function serve(terminal: Terminal, flags: Flags, interrupted: Promise<unknown>): Promise<void> {
  if (flags.data === undefined)
    throw new UsageError('specify an embedded store with --data DIR. The hosts of a cluster serve their own console, at /console')
  // Loaded here, since help and completion do not need a host's code.
  const { openDirectory } = await import('../connection/directory-store.ts')
  const { serveConsole } = await import('../../deploy/embedded/console-server.ts')
  const parts = await openDirectory(flags.data, terminal, flags)
  try {
    const { http, token, close } = await serveConsole(parts, flags.port)
    const url = `${http}/console#token=${token}`
    await terminal.output.write(`${flags.json === true ? JSON.stringify({ url, http, token }) : url}\n`)
    if (flags.json !== true)
      await terminal.errors.write(
        `Open this link to see the store in ${printable(flags.data)}. Press Ctrl-C to stop the console.\n`
      )
    await interrupted
    await close()
  } finally {
    await parts.ports.close()
  }
}
