import { randomBytes } from 'node:crypto'
import type { Command } from 'commander'
import type { Terminal } from '../terminal.ts'

/** 256 bits cannot be guessed, however many attempts are made. */
const tokenBytes = 32

/** `token`: generates a value for `token`, `clusterSecret` and their files. */
export function define(command: Command, terminal: Terminal): void {
  command
    .description('Print a random 256-bit token, for use as the cluster’s token or as the cluster secret.')
    .action(async () => {
      await terminal.output.write(`${randomBytes(tokenBytes).toString('base64url')}\n`)
    })
}
