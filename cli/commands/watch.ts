import type { Command } from 'commander'
import type { GapReason, WatchGap } from '../../api/client/watches/watch.ts'
import { textOfBytes } from '../../api/json-value.ts'
import { whileRead } from '../interruption.ts'
import { addConnectionOptions, bucketOption, wholeOption, withCluster, type ConnectionFlags } from '../options.ts'
import { painted, type Terminal } from '../terminal.ts'
import { keyLine } from '../../api/key-text.ts'
import { shownKey } from '../text/pair-text.ts'

interface Flags extends ConnectionFlags {
  readonly bucket: string
  readonly prefix?: string
  readonly limit?: number
}

const reasons: Readonly<Record<GapReason, string>> = {
  'connection-lost': 'lost connection',
  'server-silent': 'no answer from the server',
  'events-lost': 'lost events',
  'host-interrupted': 'lost connection',
  'host-silent': 'no answer'
}

export const notes =
  'Each event is delivered at most once. If events may have been missed, a warning is printed to standard error.'

/** Prints accepted writes as they happen, and a note on standard error when some may be missing. */
export function define(command: Command, terminal: Terminal): void {
  command
    .addOption(bucketOption())
    .option('-p, --prefix <TEXT>', 'include only keys with this prefix')
    .addOption(wholeOption('-n, --limit <N>', 'stop after this many events (default: never)', 1, Number.MAX_SAFE_INTEGER))
  addConnectionOptions(command).action((flags: Flags) =>
    withCluster(terminal, flags, cluster =>
      whileRead(terminal, async signal => {
        let left = flags.limit ?? Number.POSITIVE_INFINITY
        const onReady = (): void =>
          void terminal.errors.write(painted(terminal.errors, 'dim', `watching bucket ${flags.bucket}; press Ctrl-C to stop\n`))
        const onGap = (gap: WatchGap): void => void terminal.errors.write(painted(terminal.errors, 'yellow', `${gapText(gap)}\n`))
        for await (const { key, fields } of cluster.watch(flags.bucket, signal, onReady, onGap)) {
          if (!textOfBytes(key).startsWith(flags.prefix ?? '')) continue
          const line =
            flags.json === true
              ? JSON.stringify({ bucket: flags.bucket, ...shownKey(key), ...fields })
              : `${keyLine(key)} ${JSON.stringify(fields)}`
          await terminal.output.write(`${line}\n`)
          left -= 1
          if (left <= 0) break
        }
      })
    )
  )
}

function gapText({ bucket, from, to, why, hosts }: WatchGap): string {
  const cause = [reasons[why], ...(hosts.length === 0 ? [] : [hosts.join(', ')])].join(': ')
  return `events of bucket ${bucket} from ${from.toISOString()} to ${to.toISOString()} may be missing (${cause}): read the keys again`
}
