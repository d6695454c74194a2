import type { Misplacement } from '../../model/membership/misplacement.ts'
import { misplacementText } from '../../model/membership/misplacement-words.ts'
import { type Advice, type Remedy, remedyIn, remedyText, type Way, way } from '../../model/remedy.ts'
import type { ClusterOutline } from '../cluster/host-remedies.ts'
import { checkRow } from './health-row.ts'
import { planCaveat } from './host-ways.ts'
import { crashRemedy } from './reason-rows.ts'

/** The thresholds of the alerts for jobs and groups. */
const failingMsMax = 2 * 60_000
const behindMsMax = 5 * 60_000

/** A group, and the flags by which commands tell it from its namesakes. */
export interface GroupNamed {
  readonly group: string
  readonly flags: string
}

const consumersRemedy = ({ group, flags }: GroupNamed): Remedy => [
  way('start or add consumers'),
  way('or, if the group is no longer used, remove it, which discards its position', `carillon groups remove ${group} ${flags}`)
]

const majorityWay = (lowering: string): Way =>
  way('require only a majority of replicas, which weakens the guarantees of these requests', `carillon bucket set ${lowering}`)
const otherwise = ({ text, commands }: Way): Way => ({ text: `or ${text}`, commands })

/** The rows of the table of health for what the checks find in a cluster, and in the work of users' programs. */
export const checkRows = {
  no_cluster: checkRow<{ isRefused: boolean }>({
    severity: 'problem',
    mayRefuse: true,
    cause: 'no host has answered',
    remedy: ({ isRefused }) =>
      isRefused
        ? 'pass the cluster’s token with --token-file, or in CARILLON_TOKEN'
        : 'start the hosts, or connect to other hosts with --servers nats://HOST:PORT'
  }),
  /** Without a `command` that shows the same, the hosts are too old for the check. */
  not_checked: checkRow<{ command?: string }>({
    severity: 'warning',
    mayRefuse: false,
    cause: 'other findings may be missing',
    remedy: ({ command }) => (command === undefined ? 'upgrade the hosts' : [way('check them separately', `carillon ${command}`)])
  }),
  host_slow: checkRow({
    severity: 'warning',
    mayRefuse: false,
    cause: 'the host is busy, or the network connection to it is slow',
    remedy: [way('check the network between this machine and the host, and check the host’s load', 'carillon top')]
  }),
  address_unknown: checkRow({
    severity: 'warning',
    mayRefuse: false,
    cause: 'its host may have been replaced or removed',
    remedy:
      'no host advertises this address. Unless it is another name for a host that is down, correct it in CARILLON_SERVERS (client.env) or --servers'
  }),
  host_waiting: checkRow<{ host: string; cluster: ClusterOutline }>({
    severity: 'warning',
    mayRefuse: false,
    cause:
      'it was started with --newcomers wait, or the cluster is configured to make new hosts wait. Healing can use it as a spare',
    remedy: ({ host, cluster }) => [
      way(`unless it is a spare, let it join${planCaveat(cluster)}`, `carillon join ${host}`, 'carillon commit')
    ]
  }),
  healing_blocked: checkRow({
    severity: 'warning',
    mayRefuse: false,
    cause: 'some keys are missing a replica until an operator intervenes',
    remedy: 'fix the cause, or start, replace or remove the host that is down'
  }),
  quorum_at_risk: checkRow<{ away: readonly string[]; replicas: number }>({
    severity: ({ away }) => (away.length === 0 ? 'warning' : 'problem'),
    mayRefuse: false,
    cause: 'they have just enough replicas on running hosts to serve a request',
    remedy({ away, replicas }) {
      if (away.length > 0) return `bring ${away.join(', ')} back`
      // The cluster's own number of replicas cannot be changed.
      return replicas >= 3
        ? 'add hosts until there are 3'
        : [
            way(
              'once there are at least 3 hosts, raise n for every bucket except the consistent ones. This uses more disk space',
              'carillon bucket set NAME n=3'
            )
          ]
    }
  }),
  zone_quorum: checkRow<{ zones: number }>({
    severity: 'warning',
    mayRefuse: false,
    cause: 'that zone holds too many of their replicas',
    remedy: ({ zones }) => `add hosts in ${zones === 2 ? 'a third' : 'another'} zone`
  }),
  zones_uneven: checkRow<readonly Way[]>({
    severity: 'warning',
    mayRefuse: false,
    cause: 'a host can take over load only from hosts in its own zone, so the smallest zone limits the capacity of the cluster',
    remedy: ways => ways
  }),
  zone_missing: checkRow<Misplacement>({
    severity: 'warning',
    mayRefuse: false,
    cause: 'several replicas of a key may end up in the same zone, and the hosts may be unable to form teams',
    remedy: misplacement => remedyIn(misplacementText(misplacement))
  }),
  unreachable: checkRow({
    severity: 'problem',
    mayRefuse: false,
    cause: 'the network between them is broken, or a firewall blocks it',
    remedy: 'check the network and the firewall between them: the route port (7620) must be open in both directions'
  }),
  links_blocked: checkRow({
    severity: 'warning',
    mayRefuse: false,
    cause: 'a firewall may block these ports',
    remedy: 'open the ports for direct links (links.port, 7520 and up): until then, requests go through the nats-servers'
  }),
  wire_version: checkRow({
    severity: 'problem',
    mayRefuse: true,
    cause: 'these releases cannot communicate with each other',
    remedy: 'upgrade the oldest hosts, one release at a time'
  }),
  releases: checkRow({
    severity: 'warning',
    mayRefuse: false,
    cause: 'new features are unavailable until all hosts support them',
    remedy: 'complete the upgrade'
  }),
  /** `lowering` is the bucket and the property that would let a majority do, if one is up. */
  bucket_unmet: checkRow<{ lowering: string | undefined }>({
    severity: 'problem',
    mayRefuse: true,
    cause: 'these requests are refused',
    remedy: ({ lowering }) => [
      way('bring the other hosts back'),
      ...(lowering === undefined ? [] : [otherwise(majorityWay(lowering))])
    ],
    workaround: ({ lowering }) => lowering && remedyText([majorityWay(lowering)])
  }),
  bucket_offline: checkRow({
    severity: 'problem',
    mayRefuse: true,
    cause: 'keys of these partitions may appear to be missing',
    remedy: 'bring the hosts back. If you remove or replace them instead, these keys are lost unless another datacenter has them'
  }),
  /** `lowering` is the bucket and the properties that fit the hosts, if it accepts them. */
  bucket_replicas: checkRow<{ adding: Way; lowering: string | undefined }>({
    severity: 'warning',
    mayRefuse: false,
    cause: 'a host holds at most one replica of a key',
    remedy: ({ adding, lowering }) => [
      adding,
      ...(lowering === undefined
        ? []
        : [
            way(
              'or lower the number of replicas, in which case adding hosts later will not add replicas',
              `carillon bucket set ${lowering}`
            )
          ])
    ]
  }),
  bucket_resizing: checkRow<{ awaited: readonly string[] }>({
    severity: 'warning',
    mayRefuse: false,
    cause: 'hosts are fetching the data for their new replicas',
    remedy: ({ awaited }) => `wait for ${awaited.join(', ')}; the change cannot complete while a host is down`
  }),
  hints: checkRow<{ target: string; isAway: boolean }>({
    severity: ({ isAway }) => (isAway ? 'warning' : 'problem'),
    mayRefuse: false,
    cause: 'the owner is missing these writes until they are delivered',
    remedy: ({ target, isAway }) =>
      isAway
        ? `bring ${target} back`
        : [way('look for errors in the log of this host, and deliver the writes now', 'carillon repair --wait')]
  }),
  uncompared: checkRow({
    severity: 'warning',
    mayRefuse: false,
    cause: 'differences between its replicas may go unnoticed',
    remedy: [
      way('check whether the comparison is making progress', 'carillon status'),
      way('if not, look for errors in the logs of both hosts')
    ]
  }),
  /** The remedy depends on what holds them: see `holdAdvice`. */
  deletions_held: checkRow<Advice>({
    severity: 'warning',
    mayRefuse: false,
    cause: 'they stay on disk until every owner has agreed that they can be erased',
    remedy: remedyIn
  }),
  restarts: checkRow<{ host: string }>({
    severity: 'warning',
    mayRefuse: false,
    cause: 'an actor is restarted after each crash',
    remedy: ({ host }) => crashRemedy(host)
  }),
  overloaded: checkRow<{ isOfOneClient: boolean }>({
    severity: 'warning',
    // As with limits, the clients cause these refusals, which say nothing about the keys.
    mayRefuse: false,
    cause: 'more requests arrive than the hosts can serve',
    remedy: ({ isOfOneClient }) => [
      way('see which clients, buckets and keys cause the load', 'carillon top --busiest'),
      way(
        isOfOneClient
          ? 'then reduce the concurrency of the busiest client, or set limits.requestsPerSecond. If its load is legitimate, add cores or hosts: see docs/overload.md'
          : 'then add cores or hosts, or send fewer requests: see docs/overload.md'
      )
    ]
  }),
  limited: checkRow({
    severity: 'warning',
    // Limits are the operator's choice, and say nothing about the keys.
    mayRefuse: false,
    cause: 'limits keep one client or bucket from slowing down the others',
    remedy: [
      way('find out which client or bucket is affected', 'carillon log --level warn'),
      way('then raise the limit, or make the client send fewer requests')
    ]
  }),
  user_expires: checkRow<{ user: string | undefined }>({
    // Access for a short time is a normal thing to give, so it must not make the doctor fail.
    severity: 'warning',
    mayRefuse: false,
    cause: 'hosts refuse all requests of a user whose access has expired',
    remedy: ({ user }) =>
      user === undefined
        ? [way('an admin can see which users are affected, and extend their access', 'carillon user list')]
        : [way('if the user still needs access, extend it', `carillon user change ${user} --expires 90d`)]
  }),
  http_saturated: checkRow({
    severity: 'warning',
    mayRefuse: false,
    cause: 'one thread serves http.port, and accepts few new connections while it is busy',
    remedy:
      'limit the connections of your proxy or pool, and send probes and monitoring to http.opsPort. For more throughput, use batches, set http.threadsPort, or add hosts: see docs/client-ports.md#a-saturated-http-thread'
  }),
  clients_uneven: checkRow({
    severity: 'warning',
    mayRefuse: false,
    cause: 'clients keep their connections when hosts join or restart',
    remedy:
      'give your clients and load balancers the addresses of all hosts, and make them reconnect: see docs/growing.md#spread-the-clients'
  }),
  autoscaler_stuck: checkRow({
    severity: 'warning',
    mayRefuse: false,
    cause: 'the number of hosts is not being adjusted to the load',
    remedy:
      'depending on the cause, raise autoscale.hostsMax, free up disk space, or check the mechanism that starts new hosts. If the load is acceptable, raise the target'
  }),
  /** The remedy depends on the setting: see `overruledSettings`. */
  setting_kept: checkRow<Advice>({
    severity: 'warning',
    mayRefuse: false,
    cause: 'the cluster keeps the value that was in effect when the host joined',
    remedy: remedyIn
  }),
  jobs_parked: checkRow<{ retry: Way }>({
    severity: 'problem',
    mayRefuse: false,
    cause: 'they have used up their attempts, or have failed permanently',
    remedy: ({ retry }) => [retry]
  }),
  jobs_failing: checkRow<{ retry: Way; oldestMs: number }>({
    severity: ({ oldestMs }) => (oldestMs > failingMsMax ? 'problem' : 'warning'),
    mayRefuse: false,
    cause: 'their last attempts have failed',
    remedy: ({ retry }) => [retry, way('or fix the cause, and wait for the next attempts')]
  }),
  jobs_late: checkRow<{ bucket: string; oldestMs: number }>({
    severity: ({ oldestMs }) => (oldestMs > behindMsMax ? 'problem' : 'warning'),
    mayRefuse: false,
    cause: 'no worker handles them, or there are too few workers',
    remedy: ({ bucket }) => [way('start or add workers that handle them. To list the jobs', `carillon jobs --bucket ${bucket}`)]
  }),
  jobs_unmeasured: checkRow<{ bucket: string }>({
    severity: 'warning',
    mayRefuse: false,
    cause: 'late and failing jobs may go unnoticed',
    remedy: ({ bucket }) => [way('look up the reason', `carillon jobs --bucket ${bucket}`)]
  }),
  group_failing: checkRow<GroupNamed & { oldestMs: number }>({
    severity: ({ oldestMs }) => (oldestMs > failingMsMax ? 'problem' : 'warning'),
    mayRefuse: false,
    cause: 'its consumer does not confirm these changes',
    remedy: ({ group, flags }) => [
      way('fix its consumer'),
      way(
        'or list the failing keys, and skip the change to one of them. The group will never process a skipped change',
        'carillon groups',
        `carillon groups skip ${group} KEY ${flags}`
      )
    ]
  }),
  group_starts_over: checkRow<GroupNamed>({
    severity: 'warning',
    mayRefuse: false,
    cause: 'the hosts no longer have all changes since the group’s position',
    remedy: consumersRemedy
  }),
  group_behind: checkRow<GroupNamed & { behindMs: number }>({
    severity: ({ behindMs }) => (behindMs > behindMsMax ? 'warning' : undefined),
    mayRefuse: false,
    cause: 'it has no consumers, or they are too slow',
    remedy: consumersRemedy
  })
}
