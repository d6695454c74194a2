import type { Command } from 'commander'
import { bytesText, counted, listed, printable } from '../../api/wording.ts'
import { comparisonText } from '../../ops/repair/comparison-progress.ts'
import { DatacenterRepair } from '../../ops/repair/datacenter-repair.ts'
import { repairPatienceMs } from '../../ops/repair/repair-piece.ts'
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
const withinSecondsDefault = 3_600

export const notes = `
Each host also checks its Merkle trees against its records, which reads all its data.

With --wait, the exit status is 0 once every partition has been compared and all hints have been delivered. It is 1 if that does
not happen in time, a record cannot be repaired, or a host cannot be reached. If a host goes down during the repair, the command
waits ${repairPatienceMs / 1_000} s for it to return.

With several datacenters, --wait then compares this datacenter with the others. It skips this step with a warning if one of their
hosts is down or a ring is changing. With --json, the member datacenters reports this step as complete, skipped, failed or open.
The figures cover only the repair within this datacenter.

--json prints {begun, away}, or with --wait {pieces, through, repaired, delivered, failed, bytes, away, interrupted}. If
comparisons are still running, the output also has comparison, as in carillon status.`

/** Reports what was started. With `--wait` it reports the result, and exits with status 1 if anything failed. */
export function define(command: Command, terminal: Terminal): void {
  command.description(
    'Make every host compare its replicas with those of the others now, repair any differences, and deliver its hints. Hosts also do this automatically every 15 to 25 s.'
  )
  addWaitOptions(command, 'wait until the repair is complete, and report the result', withinSecondsDefault)
  addAdminOptions(command).action((flags: Flags) => {
    if (flags.wait !== true) refuseUnused(command, ['--within'], 'without --wait')
    return withCluster(terminal, flags, async cluster => {
      const start = await askAdmin(cluster, 'repair', {}, flags.timeout, 'hosts')
      const work = new RepairProgress(start, terminal.clock.now())
      let { figures } = work
      if (flags.wait !== true) {
        const { pieces, away } = figures
        await print(
          terminal,
          flags,
          cluster,
          { begun: pieces, away },
          `started ${counted(pieces, 'repair task')}${awayText(figures)}`
        )
        return
      }
      const across = start.other_datacenters && new DatacenterRepair()
      const isInterrupted = await interruptible(terminal, async signal => {
        const progress = await startProgress(terminal, 'repair', figures.pieces, () => ({
          doneUnits: figures.through,
          text: progressText(figures, across)
        }))
        const endMs = terminal.clock.now() + flags.within * 1_000
        const mayWait = (): boolean => !signal.aborted && terminal.clock.now() < endMs
        try {
          while (!work.hasEnded && mayWait()) {
            await pause(terminal.clock, pollMs)
            work.follow(await askAdmin(cluster, 'work', {}, flags.timeout, 'hosts'), terminal.clock.now())
            figures = work.figures
          }
          if (across === undefined || work.failure !== undefined) return signal.aborted
          while (across.state === 'open' && mayWait()) {
            await pause(terminal.clock, pollMs)
            const step = await askAdmin(cluster, 'repair-datacenters', { cursor: across.cursor }, flags.timeout, 'waits_for')
            across.follow(step, terminal.clock.now())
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
        { ...figures, interrupted: isInterrupted, ...(across && { datacenters: across.state }) },
        `${figuresText(figures)}${awayText(figures)}${across?.state === 'complete' ? '; the datacenters were also compared' : ''}`
      )
      if (isInterrupted) throw new CommandFailure('interrupted, but the repair continues on the hosts')
      if (work.failure !== undefined) throw new CommandFailure(`repair is incomplete, because ${work.failure}`)
      if (!work.hasEnded || across?.state === 'open')
        throw new CommandFailure(`not complete after ${flags.within} seconds, but the repair continues on the hosts`)
      if (across?.state === 'failed') throw new CommandFailure(`repair is incomplete, because ${uncomparedText(across)}`)
      if (across?.state === 'skipped') await terminal.errors.write(`warning: ${uncomparedText(across)}\n`)
    })
  })
}

function uncomparedText({ waitsFor }: DatacenterRepair): string {
  return `the datacenters were not compared: wait for ${printable(listed(waitsFor))}, and run the command again`
}

function progressText(figures: RepairFigures, across: DatacenterRepair | undefined): string {
  if (across !== undefined && across.waitsFor.length > 0) return `waiting for ${printable(listed(across.waitsFor))}`
  return figures.comparison ? `${comparisonText(figures.comparison)}; ${figuresText(figures)}` : figuresText(figures)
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
