import type { Command } from 'commander'
import { wireOfFeedResets } from '../../model/wire-version.ts'
import { confirm } from '../confirmation.ts'
import { describeCluster } from '../connection/cluster-shapes.ts'
import { addAdminOptions, type AdminFlags, withCluster } from '../options.ts'
import { CommandFailure, type Terminal } from '../terminal.ts'
import { jsonLine } from '../text/silent-host.ts'

interface Flags extends AdminFlags {
  readonly yes?: boolean
}

const timeoutMsDefault = 30_000
const effect = 'Every feed and consumer group reports a gap, and then delivers all existing keys again.'

export const notes = `
${effect} A stopped consumer receives them when it resumes. The command fails unless all hosts of all datacenters confirm the reset.
It is safe to repeat.`

export function define(command: Command, terminal: Terminal): void {
  addAdminOptions(command.option('-y, --yes', 'do not ask for confirmation'), timeoutMsDefault).action(
    async ({ yes, ...flags }: Flags) => {
      if (yes !== true) await confirm(terminal, `Reset the feeds of all buckets? ${effect}`, 'the feeds were not reset')
      await withCluster(terminal, flags, async cluster => {
        if (((await describeCluster(cluster, flags.timeout)).wire ?? 0) < wireOfFeedResets)
          throw new CommandFailure('some hosts run a release that does not support reset-feeds: upgrade all hosts first')
        const reply = (await cluster.admin('feeds-reset', {}, flags.timeout)) as object
        await terminal.output.write(flags.json === true ? jsonLine(cluster, reply) : 'the feeds were reset on all hosts\n')
      })
    }
  )
}
