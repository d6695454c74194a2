import type { Command } from 'commander'
import { etagMember, valueMembers, textOfBytes } from '../../api/json-value.ts'
import { printable } from '../../api/wording.ts'
import type { Cluster, Found } from '../connection/cluster.ts'
import {
  keyOfArgument,
  requestOptionsOf,
  withCluster,
  type KeyFlags,
  addKeyOptions,
  addDataOptions,
  type DataFlags
} from '../options.ts'
import { CommandFailure, painted, type Terminal } from '../terminal.ts'
import { throwFailures } from '../text/key-replies.ts'
import { keyLine } from '../../api/key-text.ts'
import { shownKey } from '../text/pair-text.ts'
import { jsonLine } from '../text/silent-host.ts'

interface Flags extends DataFlags, KeyFlags {
  readonly all?: boolean
}

export const notes = `
If the output is a pipe or a file, it receives the exact bytes of the value. If a key has no value, the exit status is 1. If a
key has concurrent values, the newest is printed, and standard error shows the context that a put needs to replace them all.

--json prints {message, key, value, context, etag, consistency}, with siblings and receipt if there are any. A value that is
neither JSON nor text is encoded in base64, and marked with "encoding": "base64".`

/**
 * The value's bytes go to standard output, unchanged unless it is a terminal; notes about them to standard error. Several keys are requested at once, and each
 * value gets a line with its key.
 */
export function define(command: Command, terminal: Terminal): void {
  addKeyOptions(command)
    .argument('KEY...', 'one or more keys; with several keys, each output line has the key, a tab and the value')
    .option('-a, --all', 'print every concurrent version, newest first, one per line')
  addDataOptions(command, 'read', true).action((texts: string[], flags: Flags) => {
    const keys = texts.map(text => keyOfArgument(text, flags.keyBase64 === true))
    return withCluster(terminal, flags, cluster =>
      keys.length === 1 ? showOne(terminal, cluster, keys[0]!, flags) : showMany(terminal, cluster, keys, flags)
    )
  })
}

async function showOne(terminal: Terminal, cluster: Cluster, key: Uint8Array, flags: Flags): Promise<void> {
  const found = await cluster.get(flags.bucket, key, requestOptionsOf(flags))
  if (found === undefined) {
    if (flags.json === true) await terminal.output.write(jsonLine(cluster, notFound(key)))
    throw new CommandFailure(`key ${keyLine(key)} was not found in bucket ${flags.bucket}`)
  }
  await (flags.json === true ? terminal.output.write(jsonOf(key, found, cluster)) : print(terminal, found, flags))
}

async function showMany(terminal: Terminal, cluster: Cluster, keys: readonly Uint8Array[], flags: Flags): Promise<void> {
  const options = requestOptionsOf(flags)
  const outcomes = await Promise.allSettled(keys.map(key => cluster.get(flags.bucket, key, options)))
  const missing: string[] = []
  for (const [index, outcome] of outcomes.entries()) {
    if (outcome.status === 'rejected') continue
    const key = keys[index]!
    const found = outcome.value
    if (found === undefined) missing.push(keyLine(key))
    if (flags.json === true)
      await terminal.output.write(found === undefined ? jsonLine(cluster, notFound(key)) : jsonOf(key, found, cluster))
    else if (found !== undefined) await printLines(terminal, key, found, flags)
  }
  throwFailures(keys, outcomes, missing.length === 0 ? [] : [`not found in bucket ${flags.bucket}: ${missing.join(', ')}`])
}

async function printLines(terminal: Terminal, key: Uint8Array, found: Found, flags: Flags): Promise<void> {
  const { versions, receipt } = found
  for (const { value } of flags.all === true ? versions : versions.slice(0, 1))
    await terminal.output.write(Buffer.concat([Buffer.from(`${keyLine(key)}\t`), shownValue(terminal, value), Buffer.from('\n')]))
  await noteSiblings(terminal, found, flags, `${keyLine(key)} has `)
  if (receipt !== undefined) await terminal.errors.write(`receipt of ${keyLine(key)}: ${JSON.stringify(receipt)}\n`)
}

/** A terminal would obey the control characters in a value. */
function shownValue({ output }: Terminal, value: Uint8Array): Uint8Array {
  return output.columns === 0 ? value : Buffer.from(printable(textOfBytes(value).replaceAll('\r\n', '\n')))
}

function notFound(key: Uint8Array) {
  return { message: 'not found', ...shownKey(key), value: null }
}

function jsonOf(key: Uint8Array, { versions, context, etag, strength, receipt }: Found, { silent }: Cluster): string {
  const members = versions.map(version => valueMembers(version.value, version.contentType))
  const siblings = versions.length > 1 ? `,"siblings":[${members.map(each => `{${each}}`).join(',')}]` : ''
  const shown = JSON.stringify(shownKey(key)).slice(1, -1)
  const who = receipt === undefined ? '' : `,"receipt":${JSON.stringify(receipt)}`
  const silence = silent.length === 0 ? '' : `,"silent":${JSON.stringify(silent)}`
  return `{"message":"found",${shown},${members[0]}${siblings},"context":${JSON.stringify(context)}${etagMember(etag)},"consistency":${JSON.stringify(strength)}${who}${silence}}\n`
}

async function print(terminal: Terminal, found: Found, flags: Flags): Promise<void> {
  const { versions, receipt } = found
  const shown = flags.all === true ? versions : versions.slice(0, 1)
  for (const { value } of shown) {
    await terminal.output.write(shownValue(terminal, value))
    // Programs get the exact bytes. Terminals and lists need a newline at the end.
    if (terminal.output.columns > 0 || flags.all === true) await terminal.output.write('\n')
  }
  await noteSiblings(terminal, found, flags, '')
  if (receipt !== undefined) await terminal.errors.write(`receipt: ${JSON.stringify(receipt)}\n`)
}

async function noteSiblings(terminal: Terminal, { versions, context }: Found, flags: Flags, whose: string): Promise<void> {
  if (versions.length < 2) return
  const note = `${whose}${versions.length} concurrent versions${flags.all === true ? '' : ' (the newest is shown; --all or --json shows them all)'}; to resolve them, put one value with --context ${context}`
  await terminal.errors.write(`${painted(terminal.errors, 'yellow', 'siblings:')} ${note}\n`)
}
