import { type Command, Option } from 'commander'
import { printable, counted } from '../../api/wording.ts'
import { limits } from '../../model/limits.ts'
import { watchDefaults, suspensionSeconds } from '../../ops/actors/actor-operations.ts'
import type { ActorNamed } from '../../ops/actors/actors.ts'
import { foldedActors } from '../../ops/actors/folded-actors.ts'
import { shaped } from '../../ops/reply-shape.ts'
import type { ActorDescription } from '../../runtime/actor.ts'
import type { ActorShown, ActorChanged } from '../../runtime/inspection/actor-order.ts'
import { pause } from '../../runtime/time/clock.ts'
import type { WatchedMessage, WatchShown } from '../../runtime/inspection/message-watch.ts'
import type { Cluster } from '../connection/cluster.ts'
import { askAdmin } from '../connection/cluster-shapes.ts'
import { addDefaultSubcommand } from '../help-layout.ts'
import { interruptible } from '../interruption.ts'
import { withCluster, type AdminFlags, addAdminOptions, wholeOption } from '../options.ts'
import { type Colour, painted, type Terminal } from '../terminal.ts'
import { jsonLine } from '../text/silent-host.ts'
import { tableOf } from '../text/table.ts'
import { widthOf, wrapped, labelled, valueLines } from '../text/wrapping.ts'

export interface ActorFlags extends AdminFlags {
  readonly host?: string
}

/**
 * The argument and the options of all commands for a single actor.
 * @param isChange whether the command changes the actor. If so, `--host` is required, since otherwise any host might answer
 */
function addActorOptions(command: Command, isChange = false): Command {
  const host = new Option(
    '--host <NAME>',
    `the host on which the actor runs${isChange ? '' : ' (default: the first host that responds)'}`
  )
  return addAdminOptions(
    command
      .argument('ACTOR', 'name of the actor as shown in the tree, or THREAD.NAME if several threads have an actor with that name')
      .addOption(host.makeOptionMandatory(isChange))
  )
}

/** The members of a request that name the actor. */
function placeOf(actor: string, { host }: ActorFlags): { readonly actor: string; readonly host?: string } {
  return host === undefined ? { actor } : { actor, host }
}

interface SuspendFlags extends ActorFlags {
  readonly seconds: number
  readonly force?: boolean
}

/** `actors restart`, `actors suspend` and `actors resume` */
function defineChanges(command: Command, terminal: Terminal): void {
  const restart = command
    .command('restart')
    .summary('restart one actor')
    .description('Restart an actor and the actors that depend on it. They first get up to 5 s to finish their work in progress.')
  addActorOptions(restart, true).action((actor: string, flags: ActorFlags) => change(terminal, actor, flags, 'actor-restart', {}))

  const suspend = command
    .command('suspend')
    .summary('suspend one actor temporarily')
    .description('Suspend an actor. Its messages are queued, up to the limit of its mailbox. The suspension ends automatically.')
    .addOption(
      wholeOption('--seconds <S>', 'length of the suspension in seconds', 1, limits.suspensionSecondsMax).default(
        suspensionSeconds
      )
    )
    .option('--force', 'suspend the actor even if others depend on it')
  addActorOptions(suspend, true).action((actor: string, flags: SuspendFlags) =>
    change(terminal, actor, flags, 'actor-suspend', { seconds: flags.seconds, force: flags.force === true })
  )

  const resume = command
    .command('resume')
    .summary('resume a suspended actor')
    .description('Resume a suspended actor immediately. It then handles its queued messages.')
  addActorOptions(resume, true).action((actor: string, flags: ActorFlags) => change(terminal, actor, flags, 'actor-resume', {}))
}

function change(
  terminal: Terminal,
  actor: string,
  flags: ActorFlags,
  request: 'actor-restart' | 'actor-suspend' | 'actor-resume',
  more: Readonly<Record<string, unknown>>
): Promise<void> {
  return withCluster(terminal, flags, async cluster => {
    const changed = await askAdmin(cluster, request, { ...placeOf(actor, flags), ...more }, flags.timeout, 'restarted')
    if (flags.json === true) await terminal.output.write(jsonLine(cluster, changed))
    else await terminal.output.write(`${labelled(terminal.output, '', changedText(changed))}\n`)
  })
}

function changedText({ host, actor, state, restarted, suspended_ms: leftMs }: ActorNamed & ActorChanged): string {
  const name = printable(actor)
  const others = restarted.filter(other => !actor.endsWith(`.${other}`)).map(printable)
  if (restarted.length > 0)
    return `${name} of ${host} was restarted${others.length === 0 ? '' : `, along with ${others.join(', ')}`}`
  return leftMs > 0 ? `${name} of ${host} is suspended for ${Math.ceil(leftMs / 1_000)} s` : `${name} of ${host} is ${state}`
}

interface WatchFlags extends ActorFlags {
  readonly seconds: number
  readonly messages: number
}

type Watched = ActorNamed & WatchShown

/** `actors watch ACTOR` */
function defineWatch(command: Command, terminal: Terminal): void {
  const watch = command
    .command('watch')
    .summary('watch the messages of one actor')
    .description(
      'Watch the messages that an actor handles. Shows the kind, sender and size of each message, how long it was queued, and how long it took to handle. Message contents are never shown.'
    )
    .addOption(
      wholeOption('--seconds <S>', 'how long to watch, in seconds', 1, limits.watchSecondsMax).default(watchDefaults.seconds)
    )
    .addOption(
      wholeOption(
        '--messages <N>',
        'number of messages to list; the counts by kind include all messages',
        0,
        limits.watchedMessagesMax
      ).default(watchDefaults.messages)
    )
  addActorOptions(watch).action((actor: string, flags: WatchFlags) =>
    withCluster(terminal, flags, async cluster => {
      const watched = await runWatch(terminal, cluster, actor, flags)
      if (flags.json === true) await terminal.output.write(jsonLine(cluster, watched))
      else await terminal.output.write(await watchText(terminal, watched))
    })
  )
}

/** Waits until the watch has ended, or the command is interrupted. */
async function runWatch(terminal: Terminal, cluster: Cluster, actor: string, flags: WatchFlags): Promise<Watched> {
  const { seconds, messages, timeout } = flags
  const begun = await askAdmin(cluster, 'actor-watch', { ...placeOf(actor, flags), seconds, messages }, timeout, 'handled')
  const { host, actor: actorName, left_ms: leftMs } = begun
  await terminal.errors.write(`watching ${printable(actorName)} of ${host} for ${seconds} s …\n`)
  await interruptible(terminal, signal => pause(terminal.clock, leftMs, signal))
  const listed: WatchedMessage[] = []
  for (;;) {
    const after = listed.at(-1)?.number ?? 0
    const page = await askAdmin(cluster, 'actor-watched', { host, actor: actorName, after }, timeout, 'handled')
    listed.push(...page.messages)
    if (page.messages.length === 0 || listed.length >= messages) return { ...page, messages: listed }
  }
}

async function watchText({ output }: Terminal, { handled, messages, kinds }: Watched): Promise<string> {
  if (handled === 0) return 'the actor handled no messages\n'
  const rows = messages.map(({ at_ms, kind, from, bytes, waited_ms, took_ms, crashed }) => [
    at_ms.toFixed(1),
    crashed ? `${kind} (crashed)` : kind,
    from ?? '',
    bytes,
    waited_ms?.toFixed(3) ?? '',
    took_ms.toFixed(3)
  ])
  const list = rows.length === 0 ? '' : await tableOf(output, ['MS', 'MESSAGE', 'FROM', 'BYTES', 'WAITED', 'TOOK'], rows)
  const sums = kinds.map(({ kind, messages: count, bytes, took_ms, slowest_ms }) => [
    kind,
    count,
    bytes,
    took_ms.toFixed(3),
    slowest_ms.toFixed(3)
  ])
  const table = await tableOf(output, ['KIND', 'MESSAGES', 'BYTES', 'TOOK', 'SLOWEST'], sums)
  const first = rows.length < handled ? `, of which the first ${rows.length} are shown above` : ''
  return `${list}${list === '' ? '' : '\n'}${table}${counted(handled, 'message')}${first}; times in ms\n`
}

interface Flags extends AdminFlags {
  readonly host?: string
  readonly all?: boolean
}

export const notes = {
  restart:
    'While these actors restart, they accept no new work, and clients use other hosts. The restart does not count as a failure.',
  suspend:
    'A suspension also ends when the actor restarts. gossip-agent cannot be suspended, because its host would be considered down.'
}

/** `actors` means `actors list`. */
export function define(command: Command, terminal: Terminal): void {
  command.description('Show a host’s supervision tree, or inspect and control a single actor.')
  const list = addDefaultSubcommand(command, 'list')
    .summary('show a host’s supervision tree')
    .description('Show the supervision tree of a host, with mailbox sizes, restart counts and recent crashes.')
    .option('--host <NAME>', 'the host to ask (default: the first host that responds)')
    .option('-a, --all', 'list every actor')
  addAdminOptions(list).action((flags: Flags) =>
    withCluster(terminal, flags, async cluster => {
      const request = flags.host === undefined ? {} : { host: flags.host }
      const { host, tree } = await askAdmin(cluster, 'actors', request, flags.timeout, 'tree')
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
    lines.push(...linesOf(terminal, child, place, alike === 0 ? undefined : `and ${alike} more of this kind`))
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
    .description('Show an actor’s mailbox, part of its in-memory state, and its recent crashes.')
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
    `mailbox   ${mailbox.length} of ${mailbox.limit} messages queued; ${mailbox.handled} handled, ${mailbox.refused} refused`,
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
