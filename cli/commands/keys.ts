import { type Command, Option } from 'commander'
import { listingLevels } from '../../api/listing/listing-query.ts'
import { limits } from '../../model/limits.ts'
import { RatePace } from '../../ops/retries.ts'
import { interruptible, until } from '../interruption.ts'
import { bucketOption, keyOfArgument, wholeOption, withCluster, type AdminFlags, addAdminOptions } from '../options.ts'
import { gapSentence, keyPages, pageTimeoutMsDefault } from '../pairs/key-pages.ts'
import { CommandFailure, painted, type Terminal } from '../terminal.ts'
import { keyLine } from '../../api/key-text.ts'
import { shownKey } from '../text/pair-text.ts'
import { jsonLine } from '../text/silent-host.ts'

interface Flags extends AdminFlags {
  readonly bucket: string
  readonly prefix?: string
  readonly from?: string
  readonly to?: string
  readonly reverse?: boolean
  readonly consistency?: string
  readonly limit?: number
  readonly cursor?: string
  readonly strict?: boolean
}

export const notes = `
Keys are listed in byte order, and other commands accept each line of the output as KEY. A key is shown as base64:… if it is not
text, contains control characters, begins or ends with white space, or begins with base64:.

--json prints {keys, cursor, coverage}, with {key_base64} for a key that is not text.`

export function define(command: Command, terminal: Terminal): void {
  command
    .addOption(bucketOption())
    .option('-p, --prefix <TEXT>', 'include only keys with this prefix')
    .option('--from <KEY>', 'start of the key range (inclusive)')
    .option('--to <KEY>', 'end of the key range (exclusive)')
    .option('--reverse', 'list the keys in descending order')
    .addOption(
      new Option(
        '--consistency <LEVEL>',
        'consistency level; with quorum, the list includes every key whose write was reported as strong'
      ).choices(listingLevels)
    )
    .addOption(wholeOption('-n, --limit <N>', 'maximum number of keys to list (default: all)', 1, Number.MAX_SAFE_INTEGER))
    .option('--cursor <CURSOR>', 'continue from the cursor printed by an earlier listing with --limit and --json')
    .option('--strict', 'fail if a partition does not respond, instead of omitting its keys')
  addAdminOptions(command, pageTimeoutMsDefault).action((flags: Flags) =>
    withCluster(terminal, flags, cluster =>
      interruptible(terminal, async signal => {
        let coverage = 1
        let cursor: string | undefined
        const shown: unknown[] = []
        const listing = {
          bucket: flags.bucket,
          prefix: flags.prefix ?? '',
          from: flags.from === undefined ? undefined : keyOfArgument(flags.from, false),
          to: flags.to === undefined ? undefined : keyOfArgument(flags.to, false),
          cursor: flags.cursor,
          isReverse: flags.reverse,
          consistency: flags.consistency,
          pageMax: limits.listPageMax,
          keysMax: flags.limit,
          isStrict: flags.strict === true,
          timeoutMs: flags.timeout
        }
        for await (const page of until(signal, keyPages(cluster, new RatePace(terminal.clock, signal), listing))) {
          const { keys } = page
          ;({ coverage, cursor } = page)
          if (flags.json === true) shown.push(...keys.map(key => shownText(key) ?? shownKey(key)))
          else if (keys.length > 0) await terminal.output.write(`${keys.map(keyLine).join('\n')}\n`)
          if (terminal.output.closed?.aborted === true) break
        }
        if (flags.json === true)
          await terminal.output.write(jsonLine(cluster, { keys: shown, ...(cursor === undefined ? {} : { cursor }), coverage }))
        const gap = gapSentence(coverage)
        if (gap !== undefined)
          await terminal.errors.write(
            `${painted(terminal.errors, 'yellow', `${gap}; with --strict the command fails instead`)}\n`
          )
        if (signal.aborted) throw new CommandFailure('interrupted: the list is incomplete')
      })
    )
  )
}

function shownText(key: Uint8Array): string | undefined {
  const shown = shownKey(key)
  return 'key' in shown ? shown.key : undefined
}
