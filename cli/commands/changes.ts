import type { Command } from 'commander'
import type { ChangesGap, StoreChange } from '../../api/client/feeds/change-feed.ts'
import { valueMembers, textOfBytes } from '../../api/json-value.ts'
import { printable } from '../../api/wording.ts'
import { whileRead } from '../interruption.ts'
import { addConnectionOptions, bucketOption, wholeOption, withCluster, type ConnectionFlags } from '../options.ts'
import { painted, type Terminal } from '../terminal.ts'
import { keyLine } from '../../api/key-text.ts'
import { shownKey, bytesOfKey } from '../text/pair-text.ts'

interface Flags extends ConnectionFlags {
  readonly bucket: string
  readonly prefix?: string
  readonly since?: string
  readonly limit?: number
}

export const notes = `
When the command ends, it prints its position to standard error. Pass that position to --since to continue from there. --json
prints {op, key, value, context, position} for each change.`

/** Prints changes with their values, and finally the position from which another run can continue. */
export function define(command: Command, terminal: Terminal): void {
  command
    .addOption(bucketOption())
    .option('-p, --prefix <TEXT>', 'include only keys with this prefix')
    .option(
      '-s, --since <POSITION>',
      'resume from this position; `first` prints all existing keys, followed by their changes (default: now)'
    )
    .addOption(wholeOption('-n, --limit <N>', 'stop after this many changes (default: never)', 1, Number.MAX_SAFE_INTEGER))
  addConnectionOptions(command).action((flags: Flags) =>
    withCluster(terminal, flags, cluster =>
      whileRead(terminal, async signal => {
        const say = (color: 'dim' | 'yellow', text: string): void =>
          void terminal.errors.write(painted(terminal.errors, color, `${text}\n`))
        const onGap = ({ why }: ChangesGap): void =>
          say('yellow', `${why}: printing all existing keys, followed by their changes`)
        const onCurrent = (): void => say('dim', 'all existing keys have been printed')
        const { bucket, prefix, since } = flags
        let left = flags.limit ?? Number.POSITIVE_INFINITY
        let position = since ?? ''
        for await (const change of cluster.changes(bucket, { prefix, since, onGap, onCurrent }, signal)) {
          await terminal.output.write(flags.json === true ? jsonOf(change) : lineOf(change))
          ;({ position } = change)
          left -= 1
          if (left <= 0) break
        }
        // A reader that has gone may not have handled all that was printed.
        if (position !== '' && terminal.output.closed?.aborted !== true) say('dim', `continue with --since ${position}`)
      })
    )
  )
}

function jsonOf({ op, key, siblings, context, repeated, position }: StoreChange<Uint8Array>): string {
  const members = siblings.map(({ value, contentType }) => valueMembers(value, contentType))
  const values = members.length === 0 ? '' : `${members[0]},`
  const others = members.length < 2 ? '' : `"siblings":[${members.map(each => `{${each}}`).join(',')}],`
  const shown = JSON.stringify(shownKey(bytesOfKey(key))).slice(1, -1)
  return `{"op":"${op}",${shown},${values}${others}"context":"${context}",${repeated ? '"repeated":true,' : ''}"position":"${position}"}\n`
}

function lineOf({ op, key, siblings }: StoreChange<Uint8Array>): string {
  const [newest] = siblings
  const value = newest === undefined ? '' : ` ${printable(textOfBytes(newest.value)).replaceAll('\n', ' ')}`
  return `${op} ${keyLine(bytesOfKey(key))}${value}\n`
}
