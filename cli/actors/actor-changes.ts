import type { Command } from 'commander'
import { printable } from '../../api/wording.ts'
import { limits } from '../../model/limits.ts'
import { suspensionSeconds } from '../../ops/actors/actor-operations.ts'
import type { ActorNamed } from '../../ops/actors/actors.ts'
import { shaped } from '../../ops/reply-shape.ts'
import type { ActorChanged } from '../../runtime/actor-order.ts'
import { wholeOption, withCluster } from '../options.ts'
import type { Terminal } from '../terminal.ts'
import { jsonLine } from '../text/silent-host.ts'
import { labelled } from '../text/wrapping.ts'
import { type ActorFlags, addActorOptions, placeOf } from './actor-options.ts'

interface SuspendFlags extends ActorFlags {
  readonly seconds: number
  readonly force?: boolean
}

/** `actors restart`, `actors suspend` and `actors resume` */
export function defineChanges(command: Command, terminal: Terminal): void {
  const restart = command
    .command('restart')
    .summary('restart one actor')
    .description('Restart one actor, with those that depend on it. They complete their work in progress first, for at most 5 s.')
  addActorOptions(restart, true).action((actor: string, flags: ActorFlags) => change(terminal, actor, flags, 'actor-restart', {}))

  const suspend = command
    .command('suspend')
    .summary('suspend one actor for a while')
    .description('Let the messages of one actor wait, up to the limit of its mailbox. The suspension ends by itself.')
    .addOption(
      wholeOption('--seconds <S>', 'length of the suspension in seconds', 1, limits.suspensionSecondsMax).default(
        suspensionSeconds
      )
    )
    .option('--force', 'although others depend on the actor')
  addActorOptions(suspend, true).action((actor: string, flags: SuspendFlags) =>
    change(terminal, actor, flags, 'actor-suspend', { seconds: flags.seconds, force: flags.force === true })
  )

  const resume = command
    .command('resume')
    .summary('end the suspension of one actor')
    .description('End the suspension of one actor now. It then handles the messages that have waited.')
  addActorOptions(resume, true).action((actor: string, flags: ActorFlags) => change(terminal, actor, flags, 'actor-resume', {}))
}

function change(
  terminal: Terminal,
  actor: string,
  flags: ActorFlags,
  request: string,
  more: Readonly<Record<string, unknown>>
): Promise<void> {
  return withCluster(terminal, flags, async cluster => {
    const reply = await cluster.admin(request, { ...placeOf(actor, flags), ...more }, flags.timeout)
    const changed = shaped<ActorNamed & ActorChanged>(reply, 'restarted', request)
    if (flags.json === true) await terminal.output.write(jsonLine(cluster, changed))
    else await terminal.output.write(`${labelled(terminal.output, '', textOf(changed))}\n`)
  })
}

function textOf({ host, actor, state, restarted, suspended_ms: leftMs }: ActorNamed & ActorChanged): string {
  const name = printable(actor)
  const others = restarted.filter(other => !actor.endsWith(`.${other}`)).map(printable)
  if (restarted.length > 0)
    return `${name} of ${host} was restarted${others.length === 0 ? '' : `, and with it ${others.join(', ')}`}`
  return leftMs > 0 ? `${name} of ${host} is suspended for ${Math.ceil(leftMs / 1_000)} s` : `${name} of ${host} is ${state}`
}
