import type { Message } from '../../bus/bus.ts'
import { ballotOf, hasBallot, isIntent } from '../../model/consistent/ballot.ts'
import { type Key, keyText } from '../../model/key.ts'
import { kindOf } from '../../model/mergeable/entry.ts'
import type { Sibling } from '../../model/versions/siblings.ts'
import { decodeSiblings } from '../../model/versions/siblings-codec.ts'
import type { VersionVector } from '../../model/versions/version-vector.ts'
import { contextText } from '../checks/store-check.ts'
import type { SeenMessage } from '../cluster/watched-system.ts'

type Fields = Message & {
  readonly key?: Key
  readonly siblings?: Uint8Array
  readonly round?: number
  readonly floor?: VersionVector
  readonly fault?: { readonly code: string }
}

/** Kinds without a key or a record that still decide about data. */
const deciding = new Set([
  'voted',
  'outvoted',
  'abstained',
  'obsolete',
  'failed',
  'prepare-floor',
  'snapshot',
  'raise-floor',
  'sweep'
])

/** @returns undefined for gossip and the other messages that say nothing about a key */
export function messageLine({ from, to, message }: SeenMessage): string | undefined {
  const { kind, key, siblings, round, floor, fault, replyTo } = message as Fields
  if (key === undefined && siblings === undefined && !deciding.has(kind)) return undefined
  const parts = [
    `   ${from} → ${to.address} #${(replyTo ?? to).correlation} ${kind}`,
    key && keyText(key),
    siblings && recordText(siblings),
    round === undefined ? undefined : `round ${round}`,
    floor && `floor ${contextText({ vector: floor, cloud: [] })}`,
    fault?.code
  ]
  return parts.filter(part => part !== undefined).join(' ')
}

/** Rounds, dots, values and the last digits of times on one line: `{r3/1001.1:17=c1:4, r5/1002.1:5=intent | seen 0.1:5 1001.1:17 (1002.1:5)}`. */
export function recordText(record: Uint8Array | undefined): string {
  if (record === undefined || record.length === 0) return '{}'
  const { versions, context } = decodeSiblings(record)
  return `{${versions.map(versionText).join(', ')} | seen ${contextText(context)}}`
}

export function versionText(version: Sibling): string {
  const round = hasBallot(version) ? `r${ballotOf(version).round}/` : ''
  const value = isIntent(version) ? 'intent' : version.tombstone ? 'deleted' : valueText(version)
  const times = hasBallot(version)
    ? ''
    : `@${version.modifiedMs % 1e5}${version.expiresMs === 0 ? '' : `..${version.expiresMs % 1e7}`}`
  return `${round}${contextText({ vector: [version.vnode, version.counter], cloud: [] })}=${value}${times}`
}

/** A log of operations is not text, and too long. */
function valueText(version: Sibling): string {
  const kind = kindOf(version)
  return kind === 'log' ? kind : `${kind ?? ''}${Buffer.from(version.value).toString()}`
}
