import type { Command } from 'commander'
import { addAdminOptions } from '../options.ts'
import type { Terminal } from '../terminal.ts'
import { change, readOnlyGrant, type UserFlags } from './user.ts'

interface Flags extends Omit<UserFlags, 'readOnly'> {
  readonly readOnly?: boolean
  readonly revoke?: boolean
}

export const notes = 'The exit status is 1 if --revoke or --read-only would not remove any permission.'

/** `grant USER KEYS…`: lets a user read and write more keys, or takes that back. */
export function define(command: Command, terminal: Terminal): void {
  command
    .description(
      'Allow a user to read the given keys, and to write them if the user’s role is writer or higher. The change reaches all hosts within moments.'
    )
    .argument('NAME', 'name of the user')
    .argument('KEYS...', 'BUCKET, BUCKET:PREFIX for the keys with that prefix, or * for every bucket')
    .option('--read-only', 'grant read access only')
    .option('--revoke', 'revoke these grants')
  addAdminOptions(command, 10_000).action((user: string, keys: string[], { readOnly, revoke, ...flags }: Flags) =>
    change(terminal, flags, revoke === true ? 'user-revoke' : 'user-grant', {
      user,
      grants: readOnly === true ? keys.map(readOnlyGrant) : keys
    })
  )
}
