import type { Command } from 'commander'
import { printable } from '../../api/wording.ts'
import type { ActorNamed } from '../../ops/actors/actors.ts'
import { foldedActors } from '../../ops/actors/folded-actors.ts'
import { shaped } from '../../ops/reply-shape.ts'
import type { ActorShown } from '../../runtime/actor-order.ts'
import { defineChanges } from '../actors/actor-changes.ts'
import { type ActorFlags, addActorOptions, placeOf } from '../actors/actor-options.ts'
import { defineWatch } from '../actors/actor-watch.ts'
import { describeActors, type ActorDescription } from '../connection/cluster-shapes.ts'
import { withCluster, type AdminFlags, addAdminOptions } from '../options.ts'
import { type Colour, painted, type Terminal } from '../terminal.ts'
import { jsonLine } from '../text/silent-host.ts'
import { valueLines } from '../text/value-lines.ts'
import { widthOf, wrapped, labelled } from '../text/wrapping.ts'

interface Flags extends AdminFlags {
  readonly host?: string
  readonly all?: boolean
}

export const notes = {
  restart: 'Meanwhile they take no new work, and clients use other hosts. The restart does not count as a failure.',
  suspend: 'It also ends when the actor restarts. gossip-agent is never suspended, because its host would be considered down.'
}

/** `actors` means `actors list`. */
export function define(command: Command, terminal: Terminal): void {
  command.description('Show a host’s tree of actors, or a single actor. The default subcommand is list.')
  const list = command
    .command('list', { isDefault: true })
    .summary('show a host’s tree of actors')
    .description('Show the supervision tree of a host, with mailboxes, restarts and last crashes.')
    .option('--host <NAME>', 'the host to ask (default: the first that answers)')
    .option('-a, --all', 'list every actor')
  addAdminOptions(list).action((flags: Flags) =>
    withCluster(terminal, flags, async cluster => {
      const { host, tree } = await describeActors(cluster, flags.host, flags.timeout)
      if (flags.json === true) await terminal.output.write(jsonLine(cluster, { host, tree }))
      else
        await terminal.output.write(
          `${[...linesOf(terminal, tree, { indent: '', below: '', thread: '', lead: tree.name === host ? '' : host }), ...branches(terminal, tree, '', flags.all === true)].join('\n')}\n`
        )
    })
  )
  defineShow(command, terminal)
  defineWatch(command, terminal)
  defineChanges(command, terminal)
}

function branches(terminal: Terminal, parent: ActorDescription, indent: string, listsAll: boolean): string[] {
  const lines: string[] = []
  const shown = listsAll ? parent.children.map(child => ({ child, alike: 0 })) : foldedActors(parent.children)
  for (const [at, { child, alike }] of shown.entries()) {
    const isLast = at === shown.length - 1
    const below = `${indent}${isLast ? '   ' : '│  '}`
    const place = { indent: `${indent}${isLast ? '└─ ' : '├─ '}`, below, thread: threadOf(parent), lead: '' }
    lines.push(...linesOf(terminal, child, place, alike === 0 ? undefined : `and ${alike} more ${child.kind}`))
    lines.push(...branches(terminal, child, below, listsAll))
  }
  return lines
}

/** Name of the thread, without the host: all actors of a tree run on the same host. */
function threadOf({ thread }: ActorDescription): string {
  return thread.split('.')[1] ?? thread
}

interface Place {
  /** Branches before the actor, and before further lines about it. */
  readonly indent: string
  readonly below: string
  /** Thread of its supervisor. The actor’s own thread is shown only if it differs. */
  readonly thread: string
  /** Shown first, in bold. */
  readonly lead: string
}

type Part = readonly [text: string, colour?: Colour | undefined]

/** An actor on one line, or on several if the screen is too narrow. */
function linesOf({ output }: Terminal, actor: ActorDescription, place: Place, more?: string): string[] {
  const { indent, below, thread, lead } = place
  const parts: Part[] = [...partsOf(actor, thread), ...(more === undefined ? [] : [[more, 'dim'] as const])]
  if (lead !== '') parts.unshift([lead, 'bold'])
  const continuation = actor.children.length === 0 ? `${below}   ` : `${below}│  `
  const width = widthOf(output)
  const lines: string[] = []
  let line = ''
  let used = 0
  for (const [text, colour] of parts.flatMap(part => fitting(part, width - continuation.length))) {
    if (used > 0 && used + 2 + text.length > width) {
      lines.push(line)
      used = 0
    }
    const before = used > 0 ? '  ' : lines.length === 0 ? indent : continuation
    line = `${used > 0 ? line : ''}${before}${colour === undefined ? text : painted(output, colour, text)}`
    used += before.length + text.length
  }
  return [...lines, line]
}

/** Splits a part that is too long for one line, such as an error. */
function fitting([text, colour]: Part, width: number): Part[] {
  return text.length <= width ? [[text, colour]] : wrapped(text, width).map((line): Part => [line, colour])
}

function partsOf(actor: ActorDescription, above: string): Part[] {
  const { name, kind, state, restarts, mailbox, last_crash: crash, summary } = actor
  const thread = threadOf(actor)
  const parts: Part[] = [[printable(name), 'cyan']]
  if (kind !== name) parts.push([printable(kind), 'dim'])
  if (thread !== above && thread !== name) parts.push([`@${thread}`, 'dim'])
  parts.push([state, state === 'running' ? 'green' : 'yellow'])
  // Supervisors and processes have no mailbox.
  if (mailbox.limit > 0) parts.push([`mailbox ${mailbox.length}/${mailbox.limit}`])
  if (mailbox.handled > 0) parts.push([`handled ${mailbox.handled}`])
  if (mailbox.refused > 0) parts.push([`refused ${mailbox.refused}`, 'yellow'])
  if (restarts > 0) parts.push([`restarts ${restarts}`, 'yellow'])
  const hot = hotKeysOf(summary)
  if (hot.length > 0) parts.push([`hot ${hot.join(', ')}`, 'yellow'])
  if (typeof summary?.['why'] === 'string') parts.push([printable(summary['why'])])
  if (typeof summary?.['pressure'] === 'number') parts.push([`pressure ${summary['pressure'].toFixed(2)}`])
  if (crash !== null) parts.push([`crashed ${crash.at}: ${printable(crash.error).replaceAll('\n', ' ').slice(0, 160)}`, 'red'])
  return parts
}

/** Keys of a coordinator that are read very often, the hottest first. */
function hotKeysOf(summary: ActorDescription['summary']): string[] {
  const keys = summary?.hot_keys
  if (typeof keys !== 'object' || keys === null) return []
  return Object.entries(keys).map(([key, perSecond]) => `${printable(key)} ${Number(perSecond)}/s`)
}

/** `actors show ACTOR` */
function defineShow(command: Command, terminal: Terminal): void {
  const show = command
    .command('show')
    .summary('show the state of one actor')
    .description('Show one actor: its mailbox, a part of what it holds in memory, and its last crashes.')
  addActorOptions(show).action((actor: string, flags: ActorFlags) =>
    withCluster(terminal, flags, async cluster => {
      const reply = await cluster.admin('actor-show', placeOf(actor, flags), flags.timeout)
      if (flags.json === true) await terminal.output.write(jsonLine(cluster, reply as object))
      else await terminal.output.write(textOf(terminal, shaped<ActorNamed & ActorShown>(reply, 'contents', 'actor-show')))
    })
  )
}

function textOf({ output }: Terminal, shown: ActorNamed & ActorShown): string {
  const { host, actor, kind, state, restarts, mailbox, contents, summary, crashes } = shown
  const lines = [
    `${painted(output, 'bold', printable(actor))} of ${host}: ${printable(kind)}, ${state}`,
    `mailbox   ${mailbox.length} of ${mailbox.limit} messages wait; ${mailbox.handled} handled, ${mailbox.refused} refused`,
    `restarts  ${restarts}`
  ]
  if (summary !== undefined) lines.push('summary', ...valueLines(summary, '  '))
  if (contents !== null) lines.push('state', ...valueLines(contents, '  '))
  for (const { at, message_kind: message, error } of crashes) {
    const when = message === null ? '' : ` on the message ${printable(message)}`
    lines.push(labelled(output, 'crashed   ', `${at}${when}: ${printable(error).replaceAll('\n', ' ')}`))
  }
  return `${lines.join('\n')}\n`
}
