import type { Command } from 'commander'
import { wholeList } from '../../api/client/admin/whole-list.ts'
import { keyLine } from '../../api/key-text.ts'
import { counted, printable, durationText } from '../../api/wording.ts'
import { effectOfRemoval, effectOfReset, effectOfSkip, groupText, stateOfGroup } from '../../ops/groups/group-words.ts'
import type { GroupShown, GroupsShown, KeyShown } from '../../ops/groups/groups.ts'
import { shaped } from '../../ops/reply-shape.ts'
import { confirm } from '../confirmation.ts'
import { addDefaultSubcommand } from '../help-layout.ts'
import { addAdminOptions, type AdminFlags, bucketName, bucketOption, keyOfArgument, withCluster } from '../options.ts'
import type { Terminal } from '../terminal.ts'
import { shownKey } from '../text/pair-text.ts'
import { jsonLine } from '../text/silent-host.ts'
import { tableOf } from '../text/table.ts'

interface ListFlags extends AdminFlags {
  readonly bucket?: string
}

interface ChangeFlags extends AdminFlags {
  readonly bucket: string
  readonly prefix?: string
  readonly yes?: boolean
}

/** A request that changes a group, with the words for it. */
interface Order {
  readonly request: 'group-skip' | 'group-reset' | 'group-remove'
  /** Members of the request besides the group's name. */
  readonly members: object
  /** What is changed; default: the group. */
  readonly part?: string
  readonly verb: string
  readonly done: string
  readonly effect: string
}

const timeoutMsDefault = 15_000
const headings = ['GROUP', 'BUCKET', 'PREFIX', 'STATE', 'CONSUMERS', 'BEHIND', 'OLDEST', 'HOST']
const failingHeadings = ['GROUP', 'BUCKET', 'PREFIX', 'FAILING KEY', 'ATTEMPTS', 'FAILING FOR']

export const notes = `
BEHIND is the approximate number of changed keys that a group has not confirmed, and OLDEST is the age of the oldest of those
changes. A group that starts over also receives all existing keys. A group is failing while a change that a consumer received but
did not confirm is waiting to be retried. A second table lists the failing keys that your grants cover. With --json, the list
includes each group's position.`

export function define(command: Command, terminal: Terminal): void {
  const listing = addDefaultSubcommand(command, 'list')
    .summary('list the consumer groups and their lag')
    .option('-b, --bucket <NAME>', 'list only the groups of this bucket', bucketName)
  addAdminOptions(listing, timeoutMsDefault).action((flags: ListFlags) => list(terminal, flags))
  changeCommand(command, 'skip', 'skip the failing change of one key')
    .argument('KEY', 'the key, as shown by the list subcommand')
    .action((group: string, text: string, flags: ChangeFlags) => {
      const key = keyOfArgument(text, false)
      const words = { part: `the failing change of ${keyLine(key)}`, verb: 'Skip', done: 'skipped', effect: effectOfSkip }
      return change(terminal, group, flags, { request: 'group-skip', members: shownKey(key), ...words })
    })
  changeCommand(command, 'reset', 'move a group to another position, even while its consumers are running')
    .requiredOption(
      '--to <POSITION>',
      'a position, or one of: now (skip the pending changes), first (deliver all existing keys), gap (report a gap, then deliver all existing keys)'
    )
    .action((group: string, { to, ...flags }: ChangeFlags & { readonly to: string }) => {
      const words = { verb: 'Reset', done: 'reset', effect: effectOfReset(to) }
      return change(terminal, group, flags, { request: 'group-reset', members: { to }, ...words })
    })
  changeCommand(command, 'remove', 'remove a group that has no consumers').action((group: string, flags: ChangeFlags) => {
    const words = { verb: 'Remove', done: 'removed', effect: effectOfRemoval }
    return change(terminal, group, flags, { request: 'group-remove', members: {}, ...words })
  })
}

function changeCommand(parent: Command, name: string, summary: string): Command {
  const command = parent
    .command(name)
    .summary(summary)
    .argument('GROUP', 'name of the group')
    .addOption(bucketOption())
    .option('-p, --prefix <TEXT>', 'the key prefix that the group follows')
    .option('-y, --yes', 'do not ask for confirmation')
  return addAdminOptions(command, timeoutMsDefault)
}

function list(terminal: Terminal, { bucket, ...flags }: ListFlags): Promise<void> {
  return withCluster(terminal, flags, async cluster => {
    const reply = await wholeList('groups', { bucket }, request => cluster.admin('groups', request, flags.timeout))
    const shown = shaped<GroupsShown>(reply, 'groups', 'groups')
    if (flags.json === true) return terminal.output.write(jsonLine(cluster, shown))
    const rows = shown.groups.map(each => {
      const oldest = each.behind === 0 ? '' : durationText(each.behind_ms / 1_000)
      return [each.group, each.bucket, each.prefix, stateOfGroup(each), each.consumers, each.behind, oldest, each.host ?? '']
    })
    await terminal.output.write(rows.length === 0 ? 'no groups\n' : await tableOf(terminal.output, headings, rows))
    await terminal.output.write(await failingText(terminal, shown.groups))
    if (shown.paused !== undefined) await terminal.output.write(`\n${printable(shown.paused)}\n`)
  })
}

/** The failing keys below the list; '' if there are none. */
async function failingText(terminal: Terminal, groups: readonly GroupShown[]): Promise<string> {
  const rows = groups.flatMap(group =>
    (group.failing ?? []).map(each => [
      group.group,
      group.bucket,
      group.prefix,
      keyLine(bytesOf(each)),
      each.attempts,
      durationText(each.age_ms / 1_000)
    ])
  )
  const unnamed = groups.reduce((sum, { failing_count: count = 0 }) => sum + count, 0) - rows.length
  if (rows.length === 0) return unnamed === 0 ? '' : `\n${counted(unnamed, 'failing key')}: you need a grant to see their names\n`
  const more = unnamed === 0 ? '' : `and ${counted(unnamed, 'more key')}\n`
  const advice = 'To give up on a change: carillon groups skip GROUP KEY --bucket BUCKET\n'
  return `\n${await tableOf(terminal.output, failingHeadings, rows)}${more}\n${advice}`
}

function bytesOf({ key, key_base64: encoded = '' }: KeyShown): Buffer {
  return key === undefined ? Buffer.from(encoded, 'base64') : Buffer.from(key, 'utf8')
}

async function change(terminal: Terminal, group: string, given: ChangeFlags, order: Order): Promise<void> {
  const { bucket, prefix = '', yes, ...flags } = given
  const { request, members, part, verb, done, effect } = order
  const name = printable(`${part === undefined ? '' : `${part} in `}the group ${groupText({ bucket, group, prefix })}`)
  if (yes !== true) await confirm(terminal, `${verb} ${name}? ${effect}`, `${name} was not ${done}`)
  await withCluster(terminal, flags, async cluster => {
    const reply = (await cluster.admin(request, { bucket, group, prefix, ...members }, flags.timeout)) as object
    await terminal.output.write(flags.json === true ? jsonLine(cluster, reply) : `${name} was ${done}\n`)
  })
}
