import { type Command, Help, type HelpConfiguration } from 'commander'
import { wrapped } from './text/wrapping.ts'

/** Headings of the options that many commands share. `--help` lists them in this order, after the command's own options. */
export const sharedGroups = Object.freeze({ quorum: 'Quorum options:', connection: 'Connection options:' })

/** Formats, limits and exit statuses. If the command has subcommands, they may be given by name. */
export type Notes = string | Readonly<Record<string, string>>

export function helpLayout(helpWidth: number): HelpConfiguration {
  const order: readonly string[] = Object.values(sharedGroups)
  return {
    helpWidth,
    commandDescription: command => command.description() || asSentence(command.summary()),
    // Commander lists groups in the order in which their first options were added.
    groupItems(all, visible, headingOf) {
      const groups = [...new Help().groupItems(all, visible, headingOf)]
      return new Map(groups.toSorted(([one], [other]) => order.indexOf(one) - order.indexOf(other)))
    }
  }
}

/** Adds the subcommand that runs if none is named. The parent's help points to it, since it does not show that one's options. */
export function addDefaultSubcommand(parent: Command, name: string): Command {
  const path = `carillon ${parent.name()}`
  parent.addHelpText('after', `\nThe default subcommand is ${name}.\nFor its options, run ${path} ${name} --help.`)
  return parent.command(name, { isDefault: true })
}

function asSentence(summary: string): string {
  return `${summary.charAt(0).toUpperCase()}${summary.slice(1)}.`
}

/** Shows the notes below the options. Paragraphs are wrapped again for the screen, unless they are indented. */
export function addNotes(command: Command, notes: Notes | undefined, width: number): void {
  if (typeof notes === 'object') for (const each of command.commands) addNotes(each, notes[each.name()], width)
  if (typeof notes !== 'string') return
  const fitted = (text: string): string => (text.startsWith(' ') ? text : wrapped(text.replaceAll('\n', ' '), width).join('\n'))
  command.addHelpText('after', () => `\n${notes.trim().split('\n\n').map(fitted).join('\n\n')}`)
}
