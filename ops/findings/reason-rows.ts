import { counted, durationText, listed } from '../../api/wording.ts'
import { offsetText } from '../../model/membership/clock-offset.ts'
import { type Degradation, degradedText } from '../../model/membership/disk-health.ts'
import type { Misplacement } from '../../model/membership/misplacement.ts'
import { misplacementText } from '../../model/membership/misplacement-words.ts'
import { type Remedy, remedyIn, way } from '../../model/remedy.ts'
import type { ClusterOutline, HostOutline } from '../cluster/host-remedies.ts'
import { absentNames, awayNames, isUp } from '../cluster/host-states.ts'
import type { Strain } from '../../actors/membership/host-protocol.ts'
import { type GroupPause, pauseRemedy, pauseText } from '../groups/pause-words.ts'
import { reasonRow } from './health-row.ts'
import { awayWays, thirdHostWays, unblockingText } from './host-ways.ts'
import { fullDiskPage, outageRemedy } from './machine-rows.ts'

const roomPage = 'docs/growing.md#room-on-the-disks'

const is = (host: string, detail: string): string => `${host} is ${detail}`
const allAway = (_: object, { hosts }: ClusterOutline): string[] => awayNames(hosts)

/** What `host_unready` says if load may be its cause. A restart would only add to the load of the other hosts. */
const strainWords = {
  overloaded: {
    detail: 'overloaded',
    cause: 'more requests arrive than can be served, so some are refused or time out',
    remedy: 'send fewer requests, or add cores or hosts: this ends by itself once the load falls'
  },
  late: {
    detail: 'not answering in time',
    cause: 'test requests time out, because of an overload or because something hangs',
    remedy: 'if the CPU or the disk is busy, send fewer requests, or add cores or hosts. If both are idle, look at the log'
  }
}

/** The rows of the table of health for `health.reasons` of `/api/v1/cluster`. Each of them keeps a cluster from being healthy. */
export const reasonRows = {
  /** `dc` is only set if there are several datacenters. */
  no_quorum: reasonRow<{ partitions: number; of: number; dc?: string }>({
    severity: 'problem',
    mayRefuse: true,
    holdsStop: true,
    detail: ({ partitions, of, dc }) =>
      `${partitions} of ${counted(of, 'partition')}${dc === undefined ? '' : ` in ${dc}`} have no quorum`,
    cause: 'too many of the hosts that hold them do not answer, so requests for their keys are refused',
    remedy: 'start the hosts that are down, or restart them if they hang: their data is kept',
    causedBy: ({ dc }, { hosts }) => awayNames(hosts.filter(host => dc === undefined || host.dc === dc))
  }),
  groups_paused: reasonRow<GroupPause>({
    severity: 'problem',
    mayRefuse: true,
    holdsStop: true,
    detail: pauseText,
    cause:
      'a group runs only while a majority of these hosts answers. If the network is partitioned, groups continue on the side that has one',
    remedy: (pause, { hosts }) =>
      pauseRemedy(
        pause,
        hosts.flatMap(({ name, successor }) => (successor === undefined ? [] : name))
      ),
    causedBy: ({ unreachable = [] }) => unreachable
  }),
  /** `full` names owners and future owners. `partitions` refuse writes at the default n and w; other buckets may need more. */
  no_room: reasonRow<{ full: readonly string[]; partitions: number; of: number; blocking?: readonly string[]; inside?: true }>({
    severity: 'problem',
    mayRefuse: true,
    holdsStop: false,
    detail: ({ full, partitions, of, inside }) =>
      `${listed(full)} ${full.length === 1 ? 'has' : 'have'} ${inside ? 'room only inside the table' : 'no room for new values'}, so ` +
      (partitions === 0 ? 'some writes may be refused' : `${partitions} of ${counted(of, 'partition')} refuse writes`),
    cause: 'a write needs a quorum of owners below the high-water mark, and no owner whose own data has gone far beyond it',
    knownCause: ({ inside }) => inside && 'the table reuses its free space, but the commit log has little room beside it',
    remedy: ({ full, blocking, inside }, { hosts }) =>
      (inside && `give the commit log room: enlarge the disk a little, or shrink the files; see ${fullDiskPage}`) ??
      outageRemedy(absentNames(hosts)) ??
      'free space there, enlarge the disks, delete keys, or add hosts: writes resume by themselves' +
        (blocking !== undefined && full?.length === 1
          ? `. Or move data off ${listed(blocking)} with a lower weight, or replace it`
          : '') +
        `; see ${fullDiskPage}`
  }),
  /** See the setting `foundingHosts`. */
  founding: reasonRow<{ joined: number; of: number }>({
    severity: 'warning',
    mayRefuse: false,
    holdsStop: true,
    detail: ({ joined, of }) => `${joined} of the ${of} hosts that found this cluster ${joined === 1 ? 'has' : 'have'} joined`,
    cause: 'the others have not started yet',
    remedy: 'start the other hosts'
  }),
  datacenter_leaving: reasonRow<{ dc: string; phase: 'closed' | 'removed' }>({
    severity: 'problem',
    mayRefuse: true,
    holdsStop: true,
    detail: ({ dc, phase }) =>
      phase === 'closed'
        ? `datacenter ${dc} is being removed, and takes no writes`
        : `datacenter ${dc} is removed, and its consistent buckets have no heir yet`,
    cause: 'its removal is not complete',
    remedy: ({ dc = 'NAME' }) => [
      way(
        'keep its hosts running until it has handed its data over, and complete the removal',
        `carillon remove --datacenter ${dc}`
      )
    ]
  }),
  /** `stopped` is set if the host that answers has heard that it was stopping. Nothing tells whether that stop came to its end. */
  host_away: reasonRow<{ state: 'down' | 'suspect'; stopped?: true }>({
    severity: 'problem',
    mayRefuse: false,
    holdsStop: true,
    detail: ({ state, stopped }) =>
      stopped ? 'down after a planned stop' : state === 'down' ? 'down' : 'does not answer and may be down',
    named: (host, detail) => awayText([host], detail),
    cause: 'the other hosts get no answer: a process has ended or hangs, or the network is cut',
    knownCause: ({ stopped }) => stopped && 'it told the other hosts that it was stopping',
    remedy({ host }, cluster) {
      const member = cluster.hosts.find(({ name }) => name === host)
      return member === undefined ? 'start it again' : awayWays(cluster, member)
    }
  }),
  /** `without` names the hosts that healing took out. See the setting `healToTwo`. */
  healed_to_two: reasonRow<{ without: readonly string[] }>({
    severity: 'problem',
    mayRefuse: false,
    holdsStop: true,
    detail: ({ without }) => `the cluster has healed without ${listed(without)}, so only two hosts hold its data`,
    cause: 'if one of the two fails, no key can be read or written',
    remedy: ({ without = [] }, cluster) => thirdHostWays(cluster, without)
  }),
  host_degraded: reasonRow<{ cause: Degradation['cause']; piled_up: boolean }>({
    severity: 'problem',
    mayRefuse: true,
    holdsStop: true,
    detail: ({ cause, piled_up: isFull }) => `degraded: ${degradedText({ cause, isFull })}`,
    named: is,
    cause: 'it stores writes late or not at all. Requests bypass it as long as most hosts are well',
    remedy:
      'look for other programs that use its disk, and for errors in the log of its system. If the disk does not recover, replace the host'
  }),
  network_slow: reasonRow({
    severity: 'warning',
    mayRefuse: false,
    holdsStop: false,
    detail: () => `degraded: ${degradedText({ cause: 'network_slow', isFull: false })}`,
    named: is,
    cause: 'requests that need it take longer',
    remedy: 'check its link for errors and other traffic, and whether it runs far from the other hosts'
  }),
  /** `missing` is that of the host's `/readyz`. */
  host_unready: reasonRow<{ missing: readonly string[]; strain?: Strain }>({
    severity: 'problem',
    mayRefuse: true,
    holdsStop: true,
    detail: ({ missing, strain }) =>
      strain
        ? strainWords[strain].detail
        : `${missing[0]}${missing.length > 1 ? ` (and ${missing.length - 1} more in its /readyz)` : ''}`,
    named: (host, detail, { strain }) => (strain ? is(host, detail) : `${host}: ${detail}`),
    cause: 'its process runs, but its own test requests fail',
    knownCause: ({ strain }) => strain && strainWords[strain].cause,
    remedy: ({ strain }) =>
      strain
        ? strainWords[strain].remedy
        : 'follow its other findings; if it has none, look at its log, and restart it if this stays'
  }),
  actor_crashing: reasonRow<{ actor: string; error: string }>({
    severity: 'problem',
    mayRefuse: false,
    holdsStop: true,
    detail: ({ actor, error }) => `actor ${actor} keeps crashing: ${error}`,
    cause: 'it is restarted each time, but its work may not get done',
    remedy: ({ host }) => crashRemedy(host!)
  }),
  /** `change` is what the host fetches data for. */
  move_lacks_room: reasonRow<{ change: 'ring' | 'n' }>({
    severity: 'problem',
    mayRefuse: false,
    holdsStop: true,
    detail: ({ change }) =>
      `${change === 'ring' ? 'the change of the ring' : 'the rise of a bucket’s n'} waits for room on its disk`,
    cause: 'it fetches no more data, so that deletes keep working',
    remedy: ({ change }, { plan, hosts }) => [
      way(`enlarge its disk${absentNames(hosts).length > 0 ? '' : ', or delete keys'}; see ${roomPage}`),
      change === 'ring' && plan
        ? way('or take the change back, which also cancels the rest of the plan', 'carillon abort')
        : way('or take the change back')
    ]
  }),
  /** `disk_of` is the newcomer itself, or an owner that would gain partitions. */
  join_lacks_room: reasonRow<{ disk_of: string }>({
    severity: 'problem',
    mayRefuse: false,
    holdsStop: false,
    detail: ({ disk_of: name }) => `its join waits, because the data would not fit on the disk of ${name}`,
    cause: 'it owns nothing so far, and joins by itself once there is room',
    remedy: ({ disk_of: name }, { hosts }) =>
      `enlarge the disk of ${name}${absentNames(hosts).length > 0 ? '' : ', or start further hosts, which then share the data'}. To go on without room, or to give up, see ${roomPage}`
  }),
  /** The members are those of `Misplacement`. A host in the stage `outside` is not among the hosts of the cluster. */
  host_misplaced: reasonRow<Omit<Misplacement, 'host'>>({
    severity: 'problem',
    mayRefuse: false,
    holdsStop: false,
    detail: members => misplacementText({ ...members, host: 'it' }).detail,
    named: (host, _, members) => misplacementText({ ...members, host }).detail,
    cause: 'its settings look like a mistake, which its join would make permanent',
    // No host sends this reason without its members.
    remedy: reason => remedyIn(misplacementText(reason as Misplacement))
  }),
  /** `dc` lacks writes that `from` has acknowledged. */
  datacenter_behind: reasonRow<{ dc: string; from: string; seconds: number; keys: number }>({
    severity: 'warning',
    mayRefuse: false,
    holdsStop: false,
    detail: ({ dc, from, seconds, keys }) =>
      `datacenter ${dc} is ${durationText(seconds)} behind ${from}, and lacks the latest write of ${counted(keys, 'key')}`,
    cause: 'it is or was out of reach, or the link is too narrow. Reads there may return older values',
    remedy: [
      way('see whether it catches up', 'carillon replication'),
      way('if not, check its hosts, and that the link carries what clients write')
    ],
    causedBy({ dc }, { hosts }) {
      // While any of its hosts is up, the link may be the cause. If `dc` is missing, a datacenter without hosts is the one.
      const isCutOff = (host: HostOutline): boolean => !hosts.some(each => each.dc === host.dc && isUp(each))
      return awayNames(hosts.filter(host => host.dc === (dc ?? host.dc) && isCutOff(host)))
    }
  }),
  /** `offset_ms` is positive if the clock is ahead. */
  clock_apart: reasonRow<{ offset_ms: number }>({
    severity: 'problem',
    mayRefuse: false,
    holdsStop: false,
    detail: ({ offset_ms: offsetMs }) => `the wall clock is ${offsetText(offsetMs)}`,
    cause: 'last-write-wins and TTLs depend on the clocks',
    remedy: 'synchronise it with NTP'
  }),
  host_moving: reasonRow<{ phase: 'joining' | 'leaving' }>({
    severity: 'note',
    mayRefuse: false,
    holdsStop: true,
    detail: ({ phase }) => (phase === 'joining' ? 'still joining' : 'leaving'),
    named: is,
    cause: 'partitions move between hosts',
    remedy: ({ phase }) =>
      `nothing to do, unless it ${phase === undefined ? 'waits for a plan: then stage its join, and commit' : 'stays like this'}`
  }),
  /** `progress` is a sentence without its subject, which also says what the successor waits for. */
  host_replacing: reasonRow<{ replaces: string; progress: string }>({
    severity: 'note',
    mayRefuse: false,
    holdsStop: true,
    detail: ({ progress }) => progress,
    named: (host, detail) => `${host} ${detail}`,
    cause: 'its setting replaces names a host that is down',
    remedy: 'nothing to do, unless it says what it needs'
  }),
  successor_refused: reasonRow<{ replaces: string; progress: string }>({
    severity: 'warning',
    mayRefuse: false,
    holdsStop: false,
    detail: ({ progress }) => progress,
    named: (host, detail) => `${host} ${detail}`,
    cause: 'the setting replaces applies only to a host that has been down ever since its successor first started',
    remedy: 'decide whether it replaces a host or joins; see docs/recovery.md#replace-a-host'
  }),
  join_blocked: reasonRow({
    severity: 'warning',
    mayRefuse: false,
    holdsStop: true,
    detail: () => 'cannot join while another host is down',
    cause: 'a change of the ring needs all of its hosts',
    remedy: ({ host }, cluster) => unblockingText(cluster, host),
    causedBy: allAway
  })
}

export function crashRemedy(host: string): Remedy {
  return [way('look at the error, and report it unless it is a disk or network error', `carillon actors --host ${host}`)]
}

/** `a is down`, or `a and b do not answer and may be down`. @param detail that of `host_away` */
export function awayText(hosts: readonly string[], detail: string): string {
  const [be, does] = hosts.length === 1 ? ['is', 'does'] : ['are', 'do']
  return `${listed(hosts, hosts.length)} ${detail.startsWith('down') ? `${be} ${detail}` : detail.replace(/^does/, does)}`
}
