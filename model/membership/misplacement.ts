import { groupedBy } from '../grouping.ts'
import { defaultZone, isUnnamedAmong } from '../ring/teams.ts'
import { isGone, type Member } from './membership.ts'

/** A host whose `dc` or `zone` looks like a mistake. */
export interface Misplacement {
  /**
   * `dc_unknown`: no member is in that datacenter, and the host does not found it. `zone_missing`: it is in the default zone, and
   * the others are in named ones. `zone_misspelt`: its zone differs from another only in case, punctuation or leading zeros.
   */
  readonly kind: 'dc_unknown' | 'zone_missing' | 'zone_misspelt'
  readonly host: string
  /** `outside`: it is not let in, and has no row. `waiting`: it is a member that owns nothing. `owner`: it is on the ring. */
  readonly stage: 'outside' | 'waiting' | 'owner'
  readonly setting: 'dc' | 'zone'
  readonly value: string
  /** What the other hosts have. Never empty; the value that was most likely meant comes first. */
  readonly expected: readonly string[]
}

type Row = Pick<Member, 'name' | 'dc' | 'zone' | 'state' | 'standing' | 'isWaiting'>

/** Judges the datacenter of a newcomer that does not found one. As a member, it would be owed every write. */
export function unknownDatacenterOf({ name, dc }: Row, members: readonly Row[]): Misplacement | undefined {
  const expected = [...new Set(members.flatMap(member => (isGone(member.state) ? [] : member.dc)))].sort()
  if (expected.length === 0 || expected.includes(dc)) return undefined
  return { kind: 'dc_unknown', host: name, stage: 'outside', setting: 'dc', value: dc, expected }
}

/** Judges the zone of a newcomer. Any other new name is taken as meant: that is how a cluster gets its zones. */
export function doubtfulZoneOf({ name, dc, zone }: Row, members: readonly Row[]): Misplacement | undefined {
  const zones = zonesOf(members.filter(member => member.dc === dc && member.name !== name))
  if (zones.includes(zone)) return undefined
  const found = { host: name, stage: 'waiting', setting: 'zone', value: zone } as const
  if (zone === defaultZone && isUnnamedAmong(zones)) return { kind: 'zone_missing', ...found, expected: zones }
  const alike = zones.filter(other => spellingOf(other) === spellingOf(zone))
  return alike.length === 0 ? undefined : { kind: 'zone_misspelt', ...found, expected: alike }
}

/** The members whose zones look like mistakes: running newcomers that wait, and owners without a zone among hosts that have one. */
export function misplacedMembersOf(members: readonly Row[]): Misplacement[] {
  return members.flatMap(member => {
    const { name, dc, zone, state, isWaiting } = member
    if (isWaiting === true) return (state === 'joining' && doubtfulZoneOf(member, members)) || []
    if (state !== 'up' || zone !== defaultZone) return []
    const expected = zonesOf(members.filter(other => other.dc === dc && other.zone !== zone))
    if (!isUnnamedAmong(expected)) return []
    return { kind: 'zone_missing', host: name, stage: 'owner', setting: 'zone', value: zone, expected }
  })
}

/** The zones of the hosts that have a place or are about to, starting with the one that has the fewest. */
function zonesOf(members: readonly Row[]): string[] {
  const placed = members.filter(
    ({ state, standing, isWaiting }) => !isGone(state) && standing !== 'drained' && isWaiting !== true
  )
  return [...groupedBy(placed, ({ zone }) => zone)]
    .sort(([a, inA], [b, inB]) => inA.length - inB.length || (a < b ? -1 : 1))
    .map(([zone]) => zone)
}

/** Its words and numbers. `r1-11` and `r11-1` stay apart. */
function spellingOf(zone: string): string {
  const parts = zone.toLowerCase().replace(/(?<=\D)[_.-]+|[_.-]+(?=\D)/g, '')
  return parts.replace(/(?<!\d)0+(?=\d)/g, '').replace(/[_.-]+/g, '-')
}
