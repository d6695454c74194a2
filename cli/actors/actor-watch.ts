import type { Command } from 'commander'
import { printable, counted } from '../../api/wording.ts'
import { limits } from '../../model/limits.ts'
import { watchDefaults } from '../../ops/actors/actor-operations.ts'
import type { ActorNamed } from '../../ops/actors/actors.ts'
import { shaped } from '../../ops/reply-shape.ts'
import { pause } from '../../runtime/clock.ts'
import type { WatchedMessage, WatchShown } from '../../runtime/message-watch.ts'
import type { Cluster } from '../connection/cluster.ts'
import { interruptible } from '../interruption.ts'
import { wholeOption, withCluster } from '../options.ts'
import type { Terminal } from '../terminal.ts'
import { jsonLine } from '../text/silent-host.ts'
import { tableOf } from '../text/table.ts'
import { type ActorFlags, addActorOptions, placeOf } from './actor-options.ts'

interface Flags extends ActorFlags {
  readonly seconds: number
  readonly messages: number
}

type Watched = ActorNamed & WatchShown

/** `actors watch ACTOR` */
export function defineWatch(command: Command, terminal: Terminal): void {
  const watch = command
    .command('watch')
    .summary('watch the messages of one actor')
    .description(
      'Watch the messages that one actor handles: their kinds, senders and sizes, and how long they waited and took. Their contents are never shown.'
    )
    .addOption(
      wholeOption('--seconds <S>', 'how long to watch, in seconds', 1, limits.watchSecondsMax).default(watchDefaults.seconds)
    )
    .addOption(
      wholeOption('--messages <N>', 'messages to list; all are counted by kind', 0, limits.watchedMessagesMax).default(
        watchDefaults.messages
      )
    )
  addActorOptions(watch).action((actor: string, flags: Flags) =>
    withCluster(terminal, flags, async cluster => {
      const watched = await runWatch(terminal, cluster, actor, flags)
      if (flags.json === true) await terminal.output.write(jsonLine(cluster, watched))
      else await terminal.output.write(await textOf(terminal, watched))
    })
  )
}

/** Waits until the watch has ended, or the command is interrupted. */
async function runWatch(terminal: Terminal, cluster: Cluster, actor: string, flags: Flags): Promise<Watched> {
  const { seconds, messages, timeout } = flags
  const begun = await cluster.admin('actor-watch', { ...placeOf(actor, flags), seconds, messages }, timeout)
  const { host, actor: actorName, left_ms: leftMs } = shaped<Watched>(begun, 'handled', 'actor-watch')
  await terminal.errors.write(`${printable(actorName)} of ${host} for ${seconds} s …\n`)
  await interruptible(terminal, signal => pause(terminal.clock, leftMs, signal))
  const listed: WatchedMessage[] = []
  for (;;) {
    const after = listed.at(-1)?.number ?? 0
    const reply = await cluster.admin('actor-watched', { host, actor: actorName, after }, timeout)
    const page = shaped<Watched>(reply, 'handled', 'actor-watched')
    listed.push(...page.messages)
    if (page.messages.length === 0 || listed.length >= messages) return { ...page, messages: listed }
  }
}

async function textOf({ output }: Terminal, { handled, messages, kinds }: Watched): Promise<string> {
  if (handled === 0) return 'it handled no message\n'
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
  const first = rows.length < handled ? `, the first ${rows.length} above` : ''
  return `${list}${list === '' ? '' : '\n'}${table}${counted(handled, 'message')}${first}; times in ms\n`
}
