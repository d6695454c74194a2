import type { Command } from 'commander'
import type { Explanation } from '../../ops/keys/explain.ts'
import { shaped } from '../../ops/reply-shape.ts'
import { keyOfArgument, withCluster, type AdminFlags, type KeyFlags, addAdminOptions, addKeyOptions } from '../options.ts'
import { painted, type Terminal } from '../terminal.ts'
import { keyLine } from '../../api/key-text.ts'
import { shownKey } from '../text/pair-text.ts'
import { jsonLine } from '../text/silent-host.ts'
import { tableOf } from '../text/table.ts'
import { labelled } from '../text/wrapping.ts'

type Flags = AdminFlags & KeyFlags

const headings = ['HOST', 'STATE', 'FOUND', 'VERSION', 'SIBLINGS', 'TOMBSTONE', 'DIGEST', 'BYTES']

export const notes =
  'The command does not repair anything. For a deleted key, it explains why the tombstone has not been purged yet (tombstone_waits in --json).'

export function define(command: Command, terminal: Terminal): void {
  addKeyOptions(command).argument('KEY', 'the key')
  addAdminOptions(command).action((text: string, flags: Flags) =>
    withCluster(terminal, flags, async cluster => {
      const key = keyOfArgument(text, flags.keyBase64 === true)
      const reply = await cluster.admin('explain', { bucket: flags.bucket, ...shownKey(key) }, flags.timeout)
      if (flags.json === true) await terminal.output.write(jsonLine(cluster, reply as object))
      else await terminal.output.write(await screen(terminal, flags.bucket, key, shaped(reply, 'preference', 'explain')))
    })
  )
}

async function screen(
  { output }: Terminal,
  bucket: string,
  key: Uint8Array,
  { partition, preference, hints, agree, tombstone_waits: waits }: Explanation
): Promise<string> {
  const rows = preference.map(({ host, state, reached, found, dots, siblings, tombstone, expired, digest, bytes }) => {
    const holding = expired ? 'expired' : found ? 'yes' : 'no'
    const version = dots.map(([vnode, counter]) => `${vnode}:${counter}`).join(' ')
    if (!reached) return [host, state, 'no answer', '', '-', '', '', '-']
    return [host, state, holding, version, siblings, tombstone ? 'yes' : '', digest, bytes]
  })
  const verdict = !preference.some(({ reached }) => reached)
    ? painted(output, 'red', 'no replica answered')
    : agree
      ? painted(output, 'green', 'the replicas that answered agree')
      : painted(output, 'yellow', 'the replicas differ: reading the key repairs them')
  const pending = hints
    .map(
      hint =>
        `${labelled(output, '', `hint for ${hint.target} kept by ${hint.keeper} for ${Math.round(hint.age_ms / 1000)} s`)}\n`
    )
    .join('')
  const purge =
    waits === null ? '' : `${labelled(output, '', `the tombstone is not purged yet: ${waits || 'it is waiting for its turn'}`)}\n`
  return `key ${keyLine(key)} of bucket ${bucket}, partition ${partition}\n${verdict}\n${purge}\n${await tableOf(output, headings, rows)}${pending}`
}
