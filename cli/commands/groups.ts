import type { Command } from 'commander'
import { printable } from '../../api/wording.ts'
import { effectOfRemoval, effectOfReset, groupText, stateOfGroup } from '../../ops/groups/group-words.ts'
import type { GroupsShown } from '../../ops/groups/groups.ts'
import { shaped } from '../../ops/reply-shape.ts'
import { confirm } from '../confirmation.ts'
import { addAdminOptions, type AdminFlags, bucketName, bucketOption, withCluster } from '../options.ts'
import { durationText } from '../quantity.ts'
import type { Terminal } from '../terminal.ts'
import { jsonLine } from '../text/silent-host.ts'
import { tableOf } from '../text/table.ts'

interface ListFlags extends AdminFlags {
  readonly bucket?: string
}

interface ChangeFlags extends AdminFlags {
  readonly bucket: string
  readonly prefix?: string
  /** Only for a reset. */
  readonly to?: string
  readonly yes?: boolean
}

const timeoutMsDefault = 15_000
const headings = ['GROUP', 'BUCKET', 'PREFIX', 'STATE', 'CONSUMERS', 'BEHIND', 'OLDEST', 'HOST']

export const notes = `BEHIND is about how many writes a group has not confirmed, and OLDEST is the age of the first of them. A group that starts
over also gets all existing keys. With --json, the list has each group's position.`

export function define(command: Command, terminal: Terminal): void {
  const listing = command
    .command('list', { isDefault: true })
    .summary('list the groups, and how far each is behind')
    .option('-b, --bucket <NAME>', 'only the groups of this bucket', bucketName)
  addAdminOptions(listing, timeoutMsDefault).action((flags: ListFlags) => list(terminal, flags))
  const reset = command
    .command('reset')
    .summary('move a group to another position, even while its consumers run')
    .requiredOption('--to <POSITION>', 'now skips what is waiting; first delivers all existing keys; or a position')
  const remove = command.command('remove').summary('remove a group that has no consumers')
  for (const each of [reset, remove]) {
    each
      .argument('GROUP', 'name of the group')
      .addOption(bucketOption())
      .option('-p, --prefix <TEXT>', 'the prefix that its consumers follow')
      .option('-y, --yes', 'do not ask')
    addAdminOptions(each, timeoutMsDefault).action((group: string, flags: ChangeFlags) => change(terminal, group, flags))
  }
}

function list(terminal: Terminal, { bucket, ...flags }: ListFlags): Promise<void> {
  return withCluster(terminal, flags, async cluster => {
    const shown = shaped<GroupsShown>(await cluster.admin('groups', { bucket }, flags.timeout), 'groups', 'groups')
    if (flags.json === true) return terminal.output.write(jsonLine(cluster, shown))
    const rows = shown.groups.map(each => {
      const oldest = each.behind === 0 ? '' : durationText(each.behind_ms / 1_000)
      return [each.group, each.bucket, each.prefix, stateOfGroup(each), each.consumers, each.behind, oldest, each.host ?? '']
    })
    await terminal.output.write(rows.length === 0 ? 'no groups\n' : await tableOf(terminal.output, headings, rows))
  })
}

async function change(terminal: Terminal, group: string, { bucket, prefix = '', to, yes, ...flags }: ChangeFlags): Promise<void> {
  const name = `the group ${printable(groupText({ bucket, group, prefix }))}`
  const [request, question, done] =
    to === undefined
      ? ['group-remove', `Remove ${name}? ${effectOfRemoval}`, 'removed']
      : ['group-reset', `Reset ${name}? ${effectOfReset(to)}`, 'reset']
  if (yes !== true) await confirm(terminal, question, `${name} was not ${done}`)
  await withCluster(terminal, flags, async cluster => {
    const reply = (await cluster.admin(request, { bucket, group, prefix, to }, flags.timeout)) as object
    await terminal.output.write(flags.json === true ? jsonLine(cluster, reply) : `${name} was ${done}\n`)
  })
}
