import type { Command } from 'commander'
import type { Need } from '../../model/access/need.ts'
import type { AdminName } from '../../ops/operations.ts'

/**
 * `admin.NAME`: the right of this admin request, which is the most that the command needs. `keys`, `range`, `jobs`: the command
 * uses the doors for data. `nothing`: it does not contact a cluster.
 */
export type CommandNeed = `admin.${AdminName}` | 'keys' | 'range' | 'jobs' | 'nothing'

/** The permission that a command requires if the cluster has users. It is given per subcommand if the subcommands differ. */
export type CommandNeeds = CommandNeed | Readonly<Record<string, CommandNeed>>

const words: Readonly<Record<Need, string>> = Object.freeze({
  reader: 'a user with any role',
  writer: 'the writer role',
  operator: 'the operator role',
  admin: 'the admin role',
  keys: 'a grant for the keys',
  range: 'a grant for all keys that it reads',
  clear: 'a grant to write all keys that it deletes',
  jobs: 'grants to write all keys of BUCKET and of _jobs-BUCKET',
  drop: 'the operator role and a grant to write the whole bucket',
  group: 'the operator role and a grant for all keys that the group follows',
  bucket: 'a grant for keys of the bucket, or the operator role',
  data: 'the admin role, or the operator role with a grant for every bucket'
})

/** @returns undefined if the command or subcommand declares no requirement */
export async function needOf(needs: CommandNeeds | undefined, subcommand: string): Promise<Need | 'nothing' | undefined> {
  const need = typeof needs === 'object' ? needs[subcommand] : needs
  if (need === undefined || need === 'keys' || need === 'range' || need === 'jobs' || need === 'nothing') return need
  // Loaded here, since the other commands do not need the table.
  const { requests } = await import('../../ops/operations.ts')
  return requests.get(need.slice('admin.'.length))?.right
}

/** Appends the required permission to the help of a command, or to that of each subcommand. */
export async function explainNeeds(command: Command, needs: CommandNeeds | undefined): Promise<void> {
  for (const each of command.commands.length === 0 ? [command] : command.commands) {
    const need = await needOf(needs, each.name())
    if (need !== undefined && need !== 'nothing')
      each.addHelpText('after', `\nIf the cluster has users, this command requires ${words[need]}.`)
  }
}
