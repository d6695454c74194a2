import type { Command } from 'commander'
import { spreadMs } from '../../api/client/bucket.ts'
import { dropBucket, stepMsDefault } from '../../api/client/calls/clear.ts'
import { hintOf, propertyNames, propertyRows } from '../../model/bucket-properties.ts'
import { ttlPropertyOf } from '../../model/unix-time.ts'
import { confirm } from '../confirmation.ts'
import {
  checkTtl,
  addAdminOptions,
  addConnectionOptions,
  bucketName,
  type ConnectionFlags,
  timeoutOption,
  withCluster
} from '../options.ts'
import { tableOf } from '../text/table.ts'
import { UsageError, type Terminal } from '../terminal.ts'
import { deleteKeys } from './clear.ts'

interface Flags extends ConnectionFlags {
  readonly timeout: number
  readonly json?: boolean
  readonly yes?: boolean
  readonly ignoreRoom?: boolean
}

const ignoreRoomHelp = 'skip the check that the disks have enough free space for a higher n'

/** `bucket get NAME`, `bucket set NAME PROPERTY=VALUE…`, `bucket reset NAME [PROPERTY…]` and `bucket drop NAME`. */
export function define(command: Command, terminal: Terminal): void {
  command.description(`Get or set the properties of a bucket: ${propertyNames.join(', ')}.`)
  const get = command
    .command('get')
    .summary('print a bucket’s properties')
    .description('Print the properties of a bucket. The cluster’s defaults are shown for those that are not set.')
  addConnectionOptions(get.argument('NAME', 'name of the bucket', bucketName).addOption(timeoutOption())).action(
    (bucket: string, flags: Flags) =>
      withCluster(terminal, flags, async cluster =>
        print(terminal, flags, await cluster.admin('bucket-get', { bucket }, flags.timeout))
      )
  )
  const set = command
    .command('set')
    .summary('set some of a bucket’s properties')
    .description('Set the given properties and leave the others unchanged. The change reaches all hosts within moments.')
    .argument('NAME', 'name of the bucket', bucketName)
    .argument(
      'PROPERTY=VALUE...',
      propertyRows.map(({ name, type }) => (hintOf(type) === '' ? name : `${name} (${hintOf(type)})`)).join(', ')
    )
    .option('--ignore-room', ignoreRoomHelp)
  addConnectionOptions(set.addOption(timeoutOption(spreadMs))).action((bucket: string, words: string[], flags: Flags) => {
    const properties = propertiesOf(words)
    checkTtl(terminal, bucket, properties['ttl'], ttlPropertyOf)
    return withCluster(terminal, { ...flags, mayCreate: true }, async cluster =>
      print(terminal, flags, await cluster.admin('bucket-set', { bucket, properties, ...overrideOf(flags) }, flags.timeout))
    )
  })
  const reset = command
    .command('reset')
    .summary('reset some or all of a bucket’s properties')
    .description('Reset the named properties of a bucket, or all of them, to the cluster’s defaults. Stored values are kept.')
    .argument('NAME', 'name of the bucket', bucketName)
    .argument('[PROPERTY...]', `properties to reset: ${propertyNames.join(', ')} (default: all)`)
    .option('--ignore-room', ignoreRoomHelp)
  addConnectionOptions(reset.addOption(timeoutOption(spreadMs))).action((bucket: string, names: string[], flags: Flags) =>
    withCluster(terminal, flags, async cluster => {
      const properties = Object.fromEntries(names.map(name => [name, null]))
      const reply =
        names.length === 0
          ? await cluster.admin('bucket-remove', { bucket, ...overrideOf(flags) }, flags.timeout)
          : await cluster.admin('bucket-set', { bucket, properties, ...overrideOf(flags) }, flags.timeout)
      await print(terminal, flags, reply)
    })
  )
  const drop = command
    .command('drop')
    .summary('delete a bucket’s keys and properties')
    .description('Delete all keys and properties of a bucket. This cannot be undone, so the command asks for confirmation.')
    .argument('NAME', 'name of the bucket', bucketName)
    .option('-y, --yes', 'do not ask for confirmation')
  addAdminOptions(drop, stepMsDefault).action(async (bucket: string, flags: Flags) => {
    if (flags.yes !== true)
      await confirm(terminal, `Delete the bucket ${bucket} with all its keys?`, `the bucket ${bucket} was not dropped`)
    await deleteKeys(terminal, flags, bucket, (admin, options) => dropBucket(admin, bucket, options))
  })
}

/** Hosts of earlier releases refuse a member that they do not know. */
function overrideOf({ ignoreRoom }: Flags): { ignore_room?: true } {
  return ignoreRoom === true ? { ignore_room: true } : {}
}

/** Whole numbers become numbers, the rest stays text. The cluster validates the values. */
function propertiesOf(words: readonly string[]): Record<string, string | number> {
  const properties = new Map<string, string | number>()
  for (const word of words) {
    const [, name, text] = /^([A-Za-z]+)=(.*)$/s.exec(word) ?? []
    if (name === undefined || text === undefined)
      throw new UsageError(`${JSON.stringify(word.slice(0, 80))} is not a property: write PROPERTY=VALUE, such as n=3`)
    if (properties.has(name)) throw new UsageError(`property ${name} is given twice: keep one`)
    properties.set(name, /^-?[0-9]{1,15}$/.test(text) ? Number(text) : text)
  }
  return Object.fromEntries(properties)
}

async function print(terminal: Terminal, flags: Flags, reply: unknown): Promise<void> {
  if (flags.json === true || typeof reply !== 'object' || reply === null) {
    await terminal.output.write(`${JSON.stringify(reply)}\n`)
    return
  }
  const rows = Object.entries(reply).map(([name, value]) => [name, typeof value === 'string' ? value : JSON.stringify(value)])
  await terminal.output.write(await tableOf(terminal.output, ['PROPERTY', 'VALUE'], rows))
}
