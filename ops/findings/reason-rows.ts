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

const roomPage = 'docs/growing.md#disk-space-for-rebalancing'

const is = (host: string, detail: string): string => `${host} is ${detail}`
const allAway = (_: object, { hosts }: ClusterOutline): string[] => awayNames(hosts)

/** What `host_unready` says if load may be its cause. A restart would only add to the load of the other hosts. */
const strainWords = {
  overloaded: {
    detail: 'overloaded',
    cause: 'more requests arrive than can be served, so some are refused or time out',
    remedy: 'send fewer requests, or add cores or hosts: the host recovers automatically once the load drops'
  },
  late: {
    detail: 'not answering in time',
    cause: 'test requests time out, because the host is overloaded or part of it is hanging',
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
    cause: 'too many of the hosts that store them are not answering, so requests for their keys are refused',
    remedy: 'start the hosts that are down, or restart them if they hang: their data is kept',
    causedBy: ({ dc }, { hosts }) => awayNames(hosts.filter(host => dc === undefined || host.dc === dc))
  }),
  groups_paused: reasonRow<GroupPause>({
    severity: 'problem',
    mayRefuse: true,
    holdsStop: true,
    detail: pauseText,
    cause:
      'a group runs only while a majority of these hosts is reachable. If the network is partitioned, groups continue on the side that has the majority',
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
      `${listed(full)} ${full.length === 1 ? 'has' : 'have'} ${inside ? 'free space only inside the table' : 'no disk space for new values'}, so ` +
      (partitions === 0 ? 'some writes may be refused' : `${partitions} of ${counted(of, 'partition')} refuse writes`),
    cause:
      'a write needs a quorum of owners whose disks are below the high-water mark. A write is also refused if any owner’s data alone fills its disk far beyond that mark',
    knownCause: ({ inside }) => inside && 'the table reuses its free space, but little disk space is left for the commit log',
    remedy: ({ full, blocking, inside }, { hosts }) =>
      (inside && `make space for the commit log: enlarge the disk slightly, or shrink the files; see ${fullDiskPage}`) ??
      outageRemedy(absentNames(hosts)) ??
      'free up space on these disks, enlarge them, delete keys, or add hosts: writes then resume automatically' +
        (blocking !== undefined && full?.length === 1
          ? `. Or move data off ${listed(blocking)} by lowering its weight, or replace it`
          : '') +
        `; see ${fullDiskPage}`
  }),
  /** See the setting `foundingHosts`. */
  founding: reasonRow<{ joined: number; of: number }>({
    severity: 'warning',
    mayRefuse: false,
    holdsStop: true,
    detail: ({ joined, of }) => `${joined} of the ${of} founding hosts ${joined === 1 ? 'has' : 'have'} joined`,
    cause: 'the others have not started yet',
    remedy: 'start the other hosts'
  }),
  datacenter_leaving: reasonRow<{ dc: string; phase: 'closed' | 'removed' }>({
    severity: 'problem',
    mayRefuse: true,
    holdsStop: true,
    detail: ({ dc, phase }) =>
      phase === 'closed'
        ? `datacenter ${dc} is being removed, and does not accept writes`
        : `datacenter ${dc} has been removed, but no other datacenter has taken over its consistent buckets yet`,
    cause: 'its removal is not complete',
    remedy: ({ dc = 'NAME', phase }) => [
      way(
        phase === 'removed'
          ? 'keep its hosts shut down. Start or remove any other hosts that are down, then complete the removal'
          : 'keep its hosts running until it has handed over its data, then complete the removal',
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
    cause: 'the other hosts get no answer from it: its process has exited or is hanging, or the network has failed',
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
    detail: ({ without }) => `the cluster has healed by removing ${listed(without)}, so only two hosts hold its data`,
    cause: 'if one of the two fails, no key can be read or written',
    remedy: ({ without = [] }, cluster) => thirdHostWays(cluster, without)
  }),
  host_degraded: reasonRow<{ cause: Degradation['cause']; piled_up: boolean }>({
    severity: 'problem',
    mayRefuse: true,
    holdsStop: true,
    detail: ({ cause, piled_up: isFull }) => `degraded: ${degradedText({ cause, isFull })}`,
    named: is,
    cause: 'it stores writes slowly or not at all. Requests bypass it as long as a majority of hosts is healthy',
    remedy:
      'look for other programs that use its disk, and for errors in its system log. If the disk does not recover, replace the host'
  }),
  network_slow: reasonRow({
    severity: 'warning',
    mayRefuse: false,
    holdsStop: false,
    detail: () => `degraded: ${degradedText({ cause: 'network_slow', isFull: false })}`,
    named: is,
    cause: 'requests that need it take longer',
    remedy: 'check its network link for errors and competing traffic, and check whether it is located far from the other hosts'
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
    named: (host, detail, { strain }) =>
      strain ? is(host, detail) : detail.startsWith(`${host} `) ? detail : `${host}: ${detail}`,
    cause: 'its process is running, but its own test requests fail',
    knownCause: ({ strain }) => strain && strainWords[strain].cause,
    remedy: ({ strain }) =>
      strain
        ? strainWords[strain].remedy
        : 'fix the other findings for this host first. If there are none, check its log, and restart it if the problem persists'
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
      `${change === 'ring' ? 'the ring change' : 'the increase of a bucket’s n'} is waiting for free space on its disk`,
    cause: 'it has stopped fetching data, to leave enough space for deletes',
    remedy: ({ change }, { plan, hosts }) => [
      way(`enlarge its disk${absentNames(hosts).length > 0 ? '' : ', or delete keys'}; see ${roomPage}`),
      change === 'ring' && plan
        ? way('or undo the change, which also cancels the rest of the plan', 'carillon abort')
        : way('or undo the change')
    ]
  }),
  /** `disk_of` is the newcomer itself, or an owner that would gain partitions. */
  join_lacks_room: reasonRow<{ disk_of: string }>({
    severity: 'problem',
    mayRefuse: false,
    holdsStop: false,
    detail: ({ disk_of: name }) => `its join is on hold, because the data would not fit on the disk of ${name}`,
    cause: 'it owns no partitions yet, and will join automatically once there is enough disk space',
    remedy: ({ disk_of: name }, { hosts }) =>
      `enlarge the disk of ${name}${absentNames(hosts).length > 0 ? '' : ', or start more hosts to share the data'}. To join anyway, or to cancel the join, see ${roomPage}`
  }),
  /** The members are those of `Misplacement`. A host in the stage `outside` is not among the hosts of the cluster. */
  host_misplaced: reasonRow<Omit<Misplacement, 'host'>>({
    severity: 'problem',
    mayRefuse: false,
    holdsStop: false,
    detail: members => misplacementText({ ...members, host: 'it' }).detail,
    named: (host, _, members) => misplacementText({ ...members, host }).detail,
    cause: 'its settings look wrong, and joining would make them permanent',
    // No host sends this reason without its members.
    remedy: reason => remedyIn(misplacementText(reason as Misplacement))
  }),
  /** `dc` lacks writes that `from` has acknowledged. */
  datacenter_behind: reasonRow<{ dc: string; from: string; seconds: number; keys: number }>({
    severity: 'warning',
    mayRefuse: false,
    holdsStop: false,
    detail: ({ dc, from, seconds, keys }) =>
      `datacenter ${dc} is ${durationText(seconds)} behind ${from}, and is missing the latest write of ${counted(keys, 'key')}`,
    cause: 'it is or was unreachable, or the network link has too little bandwidth. Reads there may return older values',
    remedy: [
      way('see whether it catches up', 'carillon replication'),
      way('if not, check its hosts, and check that the link has enough bandwidth for the clients’ writes')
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
    cause: 'partitions are moving between hosts',
    remedy: ({ phase }) =>
      `no action is needed, unless it ${phase === undefined ? 'is waiting for a plan: in that case, stage its join and commit the plan' : 'stays in this state'}`
  }),
  /** `progress` is a sentence without its subject, which also says what the successor waits for. */
  host_replacing: reasonRow<{ replaces: string; progress: string }>({
    severity: 'note',
    mayRefuse: false,
    holdsStop: true,
    detail: ({ progress }) => progress,
    named: (host, detail) => `${host} ${detail}`,
    cause: 'it was started with --replaces, which names a host that is down',
    remedy: 'no action is needed, unless it reports a problem'
  }),
  successor_refused: reasonRow<{ replaces: string; progress: string }>({
    severity: 'warning',
    mayRefuse: false,
    holdsStop: false,
    detail: ({ progress }) => progress,
    named: (host, detail) => `${host} ${detail}`,
    cause: '--replaces applies only to a host that has been down ever since its successor first started',
    remedy: 'decide whether it should replace a host or join as an additional one; see docs/recovery.md#replace-a-host'
  }),
  join_blocked: reasonRow({
    severity: 'warning',
    mayRefuse: false,
    holdsStop: true,
    detail: () => 'cannot join while another host is down',
    cause: 'the ring can only change while all of its hosts are up',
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
