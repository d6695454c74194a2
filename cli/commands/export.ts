import type { Command } from 'commander'
import { printable, counted } from '../../api/wording.ts'
import { limits } from '../../model/limits.ts'
import type { Cluster } from '../connection/cluster.ts'
import { whileRead } from '../interruption.ts'
import { bucketOption, requestOptionsOf, wholeOption, withCluster, addDataOptions, type DataFlags } from '../options.ts'
import { PairExport } from '../pairs/export-pairs.ts'
import { gapSentence } from '../pairs/key-pages.ts'
import { CommandFailure, type Terminal } from '../terminal.ts'
import { startProgress } from '../text/progress.ts'
import { jsonLine } from '../text/silent-host.ts'

interface Flags extends DataFlags {
  readonly bucket: string
  readonly prefix?: string
  readonly siblings?: boolean
  readonly strict?: boolean
  readonly inFlight: number
}

const inFlightDefault = 256

export const notes = `
carillon import restores the same keys, values and content types. Each value is read separately, so the export is not a snapshot.
ttl is the remaining time to live, or 0 for a key that never expires even though its bucket has a ttl. If a key has concurrent
values, only the newest is exported unless you pass --siblings. An import stores all exported siblings, unless you have edited
the value member.

The exit status is 1 if keys may be missing, either because some could not be read or because fewer than a majority of a
partition’s owners listed its keys. With --consistency one, a single owner is enough. Totals are printed to standard error; with
--json, they have the form {exported, failed, with_siblings, coverage, interrupted}.`

/** NDJSON goes to standard output; counts go to standard error, as JSON with `--json`. */
export function define(command: Command, terminal: Terminal): void {
  command
    .addOption(bucketOption())
    .option('-p, --prefix <TEXT>', 'include only keys with this prefix')
    .option('--siblings', 'export all versions of a key that has several, under "siblings", newest first')
    .option('--strict', 'stop at the first partition that does not respond, instead of exporting the others first')
    .addOption(wholeOption('--in-flight <N>', 'maximum number of reads in flight', 1, 1024).default(inFlightDefault))
  addDataOptions(command, 'read').action((flags: Flags) =>
    withCluster(
      terminal,
      flags,
      cluster =>
        whileRead(terminal, async signal => {
          const options = {
            bucket: flags.bucket,
            prefix: flags.prefix ?? '',
            withSiblings: flags.siblings === true,
            isStrict: flags.strict === true,
            inFlightMax: flags.inFlight,
            pageMax: limits.listPageMax,
            request: requestOptionsOf(flags)
          }
          const work = new PairExport(
            cluster,
            options,
            terminal.clock,
            line => terminal.output.write(line),
            (key, why) => progress.say(`not exported: ${printable(key)}: ${why}`)
          )
          const { counts } = work
          const progress = await startProgress(terminal, 'export', 0, () => ({
            doneUnits: counts.exported,
            text: `${counts.exported} exported`
          }))
          try {
            await work.run(signal)
          } finally {
            await progress.end()
            await sayCounts(terminal, flags, cluster, work, signal.aborted)
          }
          if (counts.failed > 0) throw new CommandFailure(`${counted(counts.failed, 'key')} could not be read`)
          if (signal.aborted) throw new CommandFailure('interrupted: the export is incomplete')
          if (work.coverage < 1) throw new CommandFailure('the export is incomplete: run it again when the hosts are available')
        }),
      flags.json !== true
    )
  )
}

async function sayCounts(
  terminal: Terminal,
  flags: Flags,
  cluster: Cluster,
  { counts, coverage }: PairExport,
  isInterrupted: boolean
): Promise<void> {
  if (flags.json === true) {
    const { exported, failed, withSiblings } = counts
    await terminal.errors.write(
      jsonLine(cluster, { exported, failed, with_siblings: withSiblings, coverage, interrupted: isInterrupted })
    )
    return
  }
  const gap = gapSentence(coverage)
  const siblings =
    counts.withSiblings === 0
      ? ''
      : `; ${counts.withSiblings} had siblings, ${flags.siblings === true ? 'all versions were exported' : 'only the newest was exported (--siblings exports all)'}`
  await terminal.errors.write(
    `${counts.exported} exported, ${counts.failed} failed${siblings}\n${gap === undefined ? '' : `${gap}\n`}`
  )
}
