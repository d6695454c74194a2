// That consumer groups are paused, for errors, commands and the console. It runs in a browser, too.
import type { GroupOutage } from '../../actors/feed/groups/group-quorum.ts'
import { listed } from '../../api/wording.ts'

/** The members of the reason `groups_paused`. */
export interface GroupPause extends GroupOutage {
  /** The host whose view this is. Beyond a network partition, groups may have their quorum. */
  readonly seen_from: string
  /** Only set if there are several datacenters. */
  readonly dc?: string
  /** Set if no host could tell whether there are any groups. */
  readonly if_any?: true
}

/** That groups are paused, without the cause. */
export function pauseHeadline({ dc, if_any: isUnknown }: Partial<GroupPause>): string {
  return `consumer groups${dc === undefined ? '' : ` in ${dc}`}${isUnknown ? ', if there are any,' : ''} are paused`
}

export function pauseText(pause: GroupPause): string {
  const { owners, unreachable, future, seen_from: host } = pause
  const share = unreachable.length === owners.length ? '' : `${unreachable.length} of `
  const hosts = owners.length === 1 ? 'the host' : `${share}the ${owners.length} hosts`
  const store = future
    ? 'will store their positions after the ring change'
    : `${owners.length === 1 ? 'stores' : 'store'} their positions`
  return `${pauseHeadline(pause)}: ${host} cannot reach ${listed(unreachable, unreachable.length)}, ${hosts} that ${store}`
}

/** @param formers names of identities that are being replaced, and so cannot be started */
export function pauseRemedy(
  { owners = [], unreachable = [], needed = 0 }: Partial<GroupOutage>,
  formers: readonly string[] = []
): string {
  const missing = needed - (owners.length - unreachable.length)
  const names = unreachable.filter(name => !formers.includes(name))
  const all = listed(names, names.length)
  const which = missing >= names.length ? all : missing === 1 ? names.join(' or ') : `${missing} of ${all}`
  const first = names.length === 0 ? 'wait until the lost hosts have been replaced' : `start ${which}, or repair the network`
  return `${first}: consumers then resume automatically. If a host is permanently lost, see docs/recovery.md`
}
