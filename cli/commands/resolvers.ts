import { access } from 'node:fs/promises'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Command } from 'commander'
import { mergeTimeoutMsDefault, mergeTimeoutMsMax } from '../../api/client/values/merge-function.ts'
import type { MergeTrial } from '../../api/client/values/merge-trial.ts'
import { addConnectionOptions, bucketOption, type ConnectionFlags, wholeOption, withCluster } from '../options.ts'
import { CommandFailure, type Terminal, UsageError } from '../terminal.ts'
import { keyLine } from '../../api/key-text.ts'
import { shownKey, bytesOfKey } from '../text/pair-text.ts'

interface Flags extends ConnectionFlags {
  readonly bucket: string
  readonly prefix?: string
  readonly limit: number
}

export const notes = {
  try: 'The exit status is 1 if the function fails for a key, takes too long, or returns different results for the same values.'
}

/** `resolvers try FILE`: shows what a merge function would do, and writes nothing. */
export function define(command: Command, terminal: Terminal): void {
  command.description('Test merge functions on stored concurrent values.')
  const attempt = command
    .command('try')
    .summary('show the result of a merge function for stored concurrent values')
    .description(
      'Call a merge function for each key of a bucket that has concurrent values, and print the result. Nothing is written.'
    )
    .argument('FILE', 'a JavaScript module whose default export takes the values, newest first, and returns the merged value')
    .addOption(bucketOption())
    .option('-p, --prefix <TEXT>', 'include only keys with this prefix')
    .addOption(
      wholeOption('--limit <MS>', 'time limit for each call, in milliseconds', 1, mergeTimeoutMsMax).default(
        mergeTimeoutMsDefault
      )
    )
  addConnectionOptions(attempt).action(async (file: string, flags: Flags) => {
    const path = resolve(file)
    await access(path).catch(() => {
      throw new UsageError(`${JSON.stringify(file)} cannot be read: give the path of a JavaScript module`)
    })
    await withCluster(terminal, flags, async cluster => {
      const { bucket, prefix = '', limit } = flags
      let keys = 0
      let problems = 0
      for await (const trial of cluster.tryMerge(bucket, pathToFileURL(path), prefix, limit)) {
        keys++
        if (trial.problem !== undefined) problems++
        await terminal.output.write(`${flags.json === true ? jsonOf(trial) : lineOf(trial)}\n`)
      }
      const summary = `keys of bucket ${bucket} with concurrent values: ${keys}`
      if (problems > 0) throw new CommandFailure(`${summary}; the function has problems with ${problems} of them`)
      await terminal.errors.write(`${summary}${keys === 0 ? '' : '; the function merges all of them'}\n`)
    })
  })
}

function jsonOf(trial: MergeTrial<unknown>): string {
  const { key: _, ...rest } = trial
  return JSON.stringify({ ...shownKey(bytesOfKey(trial.key)), ...rest })
}

function lineOf(trial: MergeTrial<unknown>): string {
  const { values, merged, problem } = trial
  const result = merged === undefined ? '' : ` → ${JSON.stringify(merged)}`
  const trouble = problem === undefined ? '' : `  (${problem})`
  return `${keyLine(bytesOfKey(trial.key))}: ${values.map(value => JSON.stringify(value)).join(' | ')}${result}${trouble}`
}
