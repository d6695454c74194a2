import type { Command } from 'commander'
import type { Need } from '../../model/access/need.ts'

/** `nothing`: the command does not contact a cluster. */
export type CommandNeed = Need | 'nothing'

/** The permission that a command requires if the cluster has users. It is given per subcommand if the subcommands differ. */
export type CommandNeeds = CommandNeed | Readonly<Record<string, CommandNeed>>

const words: Readonly<Record<Exclude<CommandNeed, 'nothing'>, string>> = Object.freeze({
  reader: 'any role',
  writer: 'the role writer',
  operator: 'the role operator',
  admin: 'the role admin',
  keys: 'a grant for the keys',
  range: 'a grant for all keys that it reads',
  bucket: 'a grant for keys of the bucket, or the role operator',
  data: 'the role admin, or operator with a grant for every bucket'
})

/** @returns undefined if the command or subcommand declares no requirement */
export function needOf(needs: CommandNeeds | undefined, subcommand: string): CommandNeed | undefined {
  return typeof needs === 'object' ? needs[subcommand] : needs
}

/** Appends the required permission to the help of a command, or to that of each subcommand. */
export function explainNeeds(command: Command, needs: CommandNeeds | undefined): void {
  const explain = (each: Command, need: CommandNeed | undefined): void => {
    if (need !== undefined && need !== 'nothing') each.addHelpText('after', `\nIn a cluster with users, it needs ${words[need]}.`)
  }
  if (command.commands.length === 0) return explain(command, needOf(needs, ''))
  for (const each of command.commands) explain(each, needOf(needs, each.name()))
}
