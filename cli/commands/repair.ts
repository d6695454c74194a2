import type { Command } from 'commander'
import { bytesText, counted } from '../../api/wording.ts'
import { type RepairFigures, RepairProgress } from '../../ops/repair/repair-progress.ts'
import { pause } from '../../runtime/time/clock.ts'
import type { Cluster } from '../connection/cluster.ts'
import { askAdmin } from '../connection/cluster-shapes.ts'
import { interruptible } from '../interruption.ts'
import { refuseUnused, withCluster, type AdminFlags, type WaitFlags, addAdminOptions, addWaitOptions } from '../options.ts'
import { CommandFailure, type Terminal } from '../terminal.ts'
import { startProgress } from '../text/progress.ts'
import { jsonLine } from '../text/silent-host.ts'

type Flags = AdminFlags & WaitFlags

const pollMs = 250
/** If no work completes for this long, repair is requested again: a restarted host has forgotten the request. */
const askAgainMs = 10_000
const withinSecondsDefault = 3_600

export const notes = `
With --wait, the exit status is 1 if the repair did not complete in time, something could not be repaired, or a host did not
answer.

--json prints {begun, away}, or with --wait {pieces, through, repaired, delivered, failed, bytes, away, interrupted}.`

/** Reports what was started. With `--wait` it reports the result, and exits with status 1 if anything failed. */
export function define(command: Command, terminal: Terminal): void {
  command.description(
    'Make every host compare its replicas with those of the others now, repair what differs, and deliver its hints. Hosts also do this on their own every 15 to 25 s.'
  )
  addWaitOptions(command, 'wait until the repair is complete, and report the result', withinSecondsDefault)
  addAdminOptions(command).action((flags: Flags) => {
    if (flags.wait !== true) refuseUnused(command, ['--within'], 'without --wait')
    return withCluster(terminal, flags, async cluster => {
      const start = await askAdmin(cluster, 'repair', {}, flags.timeout, 'hosts')
      const work = new RepairProgress(start)
      let figures = work.figures(start)
      if (flags.wait !== true) {
        const { pieces, away } = figures
        await print(terminal, flags, cluster, { begun: pieces, away }, `started ${counted(pieces, 'job')}${awayText(figures)}`)
        return
      }
      const isInterrupted = await interruptible(terminal, async signal => {
        const progress = await startProgress(terminal, 'repair', figures.pieces, () => ({
          doneUnits: figures.through,
          text: figuresText(figures)
        }))
        const endMs = terminal.clock.now() + flags.within * 1_000
        let lastProgressMs = terminal.clock.now()
        try {
          while (figures.through < figures.pieces && !signal.aborted && terminal.clock.now() < endMs) {
            await pause(terminal.clock, pollMs)
            const { through } = figures
            figures = work.figures(await askAdmin(cluster, 'work', {}, flags.timeout, 'hosts'))
            if (figures.through !== through) lastProgressMs = terminal.clock.now()
            if (figures.through === figures.pieces || terminal.clock.now() < lastProgressMs + askAgainMs) continue
            lastProgressMs = terminal.clock.now()
            await askAdmin(cluster, 'repair', {}, flags.timeout, 'hosts')
          }
        } finally {
          await progress.end()
        }
        return signal.aborted
      })
      await print(
        terminal,
        flags,
        cluster,
        { ...figures, interrupted: isInterrupted },
        `${figuresText(figures)}${awayText(figures)}`
      )
      if (isInterrupted) throw new CommandFailure('interrupted, but the hosts continue')
      if (figures.through < figures.pieces)
        throw new CommandFailure(`not complete after ${flags.within} seconds, but the hosts continue`)
      if (figures.failed > 0)
        throw new CommandFailure(`${counted(figures.failed, 'record')} could not be repaired: see the hosts’ logs for the reason`)
      if (figures.away.length > 0)
        throw new CommandFailure(`repair is incomplete, as some hosts did not answer: ${figures.away.join(', ')}`)
    })
  })
}

function print(terminal: Terminal, { json }: Flags, cluster: Cluster, figures: object, text: string): Promise<void> {
  return terminal.output.write(json === true ? jsonLine(cluster, figures) : `${text}\n`)
}

function figuresText({ pieces, through, repaired, delivered, failed, bytes }: RepairFigures): string {
  const failures = failed === 0 ? '' : `, ${failed} failed`
  return `${through} of ${pieces} complete, ${counted(repaired, 'record')} repaired, ${counted(delivered, 'hint')} delivered${failures}, ${bytesText(bytes)} compared and transferred`
}

function awayText({ away }: RepairFigures): string {
  return away.length === 0 ? '' : `; no answer from ${away.join(', ')}`
}
