import type { Command } from 'commander'
import type { ActorNamed } from '../../ops/actors/actors.ts'
import { shaped } from '../../ops/reply-shape.ts'
import { printable } from '../../api/printable.ts'
import type { ActorShown } from '../../runtime/actor-order.ts'
import { type ActorFlags, addActorOptions, placeOf } from './actor-options.ts'
import { withCluster } from '../options.ts'
import { jsonLine } from '../text/silent-host.ts'
import { painted, type Terminal } from '../terminal.ts'
import { valueLines } from '../text/value-lines.ts'
import { labelled } from '../text/wrapping.ts'

/** `actors show ACTOR` */
export function defineShow(command: Command, terminal: Terminal): void {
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
