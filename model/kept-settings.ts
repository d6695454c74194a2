import { isGone, type Member } from './membership/membership.ts'
import { doubtfulZoneOf } from './membership/misplacement.ts'
import { type Advice, adviceOf, type Way, way } from './remedy.ts'
import { freeSeat } from './ring/seat.ts'
import { defaultZone, type Placement } from './ring/teams.ts'
import { wireOfCheckedChanges, wireRangeOf } from './wire-version.ts'

/** The settings that decide where data lies. A restart moves no data, so the ring keeps its own values of them. */
export interface KeptSettings {
  readonly zone: string
  readonly weight: number
  readonly partitions: number
  readonly replicas: number
  readonly placement: Placement
}

/** How an operator gets what the setting was meant to do. */
const ways: Readonly<Record<keyof KeptSettings, (host: string, wanted: string | number) => Way>> = {
  zone: () => way('or let the host leave and join again, as in docs/zones.md#add-zones-to-an-existing-cluster'),
  weight: (host, weight) => way('or change the weight in the ring', `carillon weight ${host} ${weight}`, 'carillon commit'),
  partitions: () => way('or restore a backup into a new cluster'),
  placement: () => way('or restore a backup into a new cluster'),
  replicas: () => way('or change the n of each bucket, as in docs/growing.md#change-a-buckets-replication-factor')
}

const keptSettingNames = Object.freeze(Object.keys(ways) as (keyof KeptSettings)[])

/** Describes each setting of a host that differs from the ring. */
export function overruledSettings(
  host: string,
  configured: Partial<KeptSettings>,
  kept: KeptSettings
): (Advice & { readonly detail: string })[] {
  return keptSettingNames.flatMap(name => {
    const wanted = configured[name]
    if (wanted === undefined || wanted === kept[name]) return []
    return {
      detail: `${name} is set to ${wanted}, but the cluster still uses ${kept[name]}`,
      ...adviceOf([way(`set ${name} to ${kept[name]} for the next start`), ways[name](host, wanted)])
    }
  })
}

/**
 * The stored row of a host that restarts with this zone. The only host of a datacenter has every partition in any zone, so it takes
 * the new one. It never takes the default, which a forgotten setting or an embedded store gives it.
 */
export function withZoneIfAlone(stored: Member, members: readonly Member[], zone: string): Member {
  if (zone === stored.zone || zone === defaultZone || stored.standing !== 'up') return stored
  const takesPart = ({ uid, dc, state, isWaiting }: Member): boolean =>
    uid !== stored.uid && dc === stored.dc && !isGone(state) && isWaiting !== true
  if (members.some(takesPart)) return stored
  return { ...stored, zone, seat: stored.seat === undefined ? undefined : freeSeat([], stored) }
}

/**
 * Whether a newcomer that waits because of its zone has restarted with another. It needs a new identity for that: the others may
 * have put the old one on the ring meanwhile.
 */
export function correctsZone(stored: Member, members: readonly Member[], zone: string): boolean {
  if (stored.isWaiting !== true || isGone(stored.state) || zone === stored.zone) return false
  const doubt = doubtfulZoneOf(stored, members)
  return doubt !== undefined && (zone !== defaultZone || doubt.expected.includes(zone))
}

/**
 * A row that the host `self` has heard, with the zone that the ring keeps. An old copy of a directory may make its host believe that
 * it is alone, and take a new zone. Another owner of that datacenter knows better.
 * @returns `heard` itself if it is right; otherwise a row that wins over it
 */
export function withKeptZone(heard: Member, known: Member | undefined, self: Member): Member {
  if (known === undefined || known.zone === heard.zone || known.dc !== self.dc) return heard
  if ([heard, known, self].some(({ standing }) => standing === 'joining')) return heard
  // Releases up to 0.5.0 take any new zone, and would never accept the correction.
  if (wireRangeOf(heard.version).most < wireOfCheckedChanges) return heard
  const { seat: _, ...rest } = heard
  return { ...rest, zone: known.zone, heartbeat: heard.heartbeat + 1, ...(known.seat !== undefined && { seat: known.seat }) }
}
