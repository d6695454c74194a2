import type { Command } from 'commander'
import { addAdminOptions } from '../options.ts'
import type { Terminal } from '../terminal.ts'
import { change, readOnlyGrant, type UserFlags } from './user.ts'

interface Flags extends Omit<UserFlags, 'readOnly'> {
  readonly readOnly?: boolean
  readonly revoke?: boolean
}

export const notes = 'If --revoke or --read-only would take nothing away, the exit status is 1.'

/** `grant USER KEYS…`: lets a user read and write more keys, or takes that back. */
export function define(command: Command, terminal: Terminal): void {
  command
    .description('Let a user read the keys, and write them if its role is writer or higher. Every host knows it within moments.')
    .argument('NAME', 'the user')
    .argument('KEYS...', 'BUCKET, BUCKET:PREFIX for the keys with that prefix, or * for every bucket')
    .option('--read-only', 'only to read them')
    .option('--revoke', 'take these grants back')
  addAdminOptions(command, 10_000).action((user: string, keys: string[], { readOnly, revoke, ...flags }: Flags) =>
    change(terminal, flags, revoke === true ? 'user-revoke' : 'user-grant', {
      user,
      grants: readOnly === true ? keys.map(readOnlyGrant) : keys
    })
  )
}
