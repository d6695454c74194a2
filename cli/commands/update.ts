import { Option, type Command } from 'commander'
import type { ValueOperation } from '../../api/client/calls/apply-operation.ts'
import type { Ttl } from '../../api/client/operation-options.ts'
import { parseWithBigints } from '../../api/json-numbers.ts'
import { loggedMax } from '../../model/mergeable/mutation-log.ts'
import {
  checkTtl,
  keyOfArgument,
  requestOptionsOf,
  ttlOption,
  withCluster,
  type KeyFlags,
  addKeyOptions,
  addDataOptions,
  type DataFlags
} from '../options.ts'
import { UsageError, type Terminal } from '../terminal.ts'
import { jsonLine } from '../text/silent-host.ts'

interface Flags extends DataFlags, KeyFlags {
  readonly id?: string
  readonly ttl?: Ttl
}

export function define(command: Command, terminal: Terminal): void {
  addKeyOptions(command)
    .argument('KEY', 'the key')
    .argument(
      'OPERATION',
      'the operation as JSON: {"increment": 1}, {"add": ["a"]}, {"remove": ["a"]} or {"set": "x"}; for a map, name the fields, as in {"increment": {"visits": 1}}'
    )
    .addOption(
      new Option(
        '--id <ID>',
        `idempotency ID: a repeated operation is applied only once, as long as its ID is among the key’s last ${loggedMax}`
      )
    )
    .addOption(ttlOption())
  addDataOptions(command, 'write').action(async (text: string, argument: string, flags: Flags) => {
    const key = keyOfArgument(text, flags.keyBase64 === true)
    const given = operationOf(argument)
    if (flags.id !== undefined && 'id' in given && given.id !== flags.id)
      throw new UsageError('--id and the "id" of OPERATION differ: give only one')
    const operation = { ...given, ...(flags.id === undefined ? {} : { id: flags.id }) }
    await withCluster(terminal, { ...flags, mayCreate: true }, async cluster => {
      checkTtl(terminal, flags.bucket, flags.ttl)
      const { value, etag } = await cluster.apply(flags.bucket, key, operation, flags.ttl, requestOptionsOf(flags))
      await terminal.output.write(flags.json === true ? jsonLine(cluster, { value, etag }) : `${JSON.stringify(value)}\n`)
    })
  })
}

function operationOf(text: string): ValueOperation {
  try {
    const operation = parseWithBigints(text)
    if (typeof operation === 'object' && operation !== null) return operation
  } catch {
    // Reported below, like any other text that is not a JSON object.
  }
  throw new UsageError(`OPERATION is ${JSON.stringify(text.slice(0, 80))}: give a JSON object, such as '{"increment": 1}'`)
}
