// Writes docs/findings.md from the table of health. A finding's own sentence needs figures and names, so the general ones are here.
import { writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { checkRows } from './findings/check-rows.ts'
import type { Severity } from './findings/health-row.ts'
import { type HealthCode, healthTable } from './findings/health-table.ts'
import { machineRows } from './findings/machine-rows.ts'
import { reasonRows } from './findings/reason-rows.ts'

type Code = keyof typeof healthTable

const meanings: Readonly<Record<Code, string>> = {
  no_quorum: 'partitions have too few owners that are up',
  groups_paused: 'too few of the hosts that store the positions of [consumer groups](operate-feeds.md#paused-groups) are up',
  no_room:
    'the disks of current or future owners are full, or above their [high-water mark](troubleshooting.md#free-a-full-disk)',
  founding: 'some founding hosts have not joined',
  datacenter_leaving: 'the removal of a datacenter is not complete',
  host_away: 'a host is not answering the other hosts',
  healed_to_two: 'the cluster has [healed](healing.md) to two hosts, and has not regained a third host',
  host_degraded: 'a host’s disk is slow or hangs',
  network_slow: 'network round trips to a host are slow',
  host_unready: 'a host’s own test requests fail',
  actor_crashing: 'an actor keeps crashing',
  move_lacks_room: 'a host has [too little disk space](growing.md#disk-space-for-rebalancing) for the data that is moving to it',
  join_lacks_room: 'a new host cannot join, because the data would not fit on a disk',
  host_misplaced:
    'a new host’s [zone](zones.md#a-wrong-or-missing-zone) or [dc](datacenters.md#a-wrong-or-missing-dc-setting) looks like a mistake',
  datacenter_behind: 'a datacenter is missing writes that are over 30 s old',
  clock_apart: 'a host’s wall clock is off by more than 500 ms',
  host_moving: 'a host is joining or leaving',
  host_replacing: 'a successor [is replacing](recovery.md#replace-a-host) a dead host, or is waiting to do so',
  successor_refused: 'a successor [will not replace](recovery.md#if-the-replacement-does-not-start) the host that it names',
  join_blocked: 'a host cannot join while another is down',
  no_cluster: 'the doctor cannot reach the cluster, or is refused',
  not_checked: 'hosts, jobs or groups could not be checked',
  host_slow: 'a host is up, but did not answer the command in time',
  address_unknown:
    'an address given to the command does not answer. No host advertises it, and it does not seem to belong to a host that is down',
  host_waiting: 'a new host is waiting for a plan that lets it join, and has `waiting: true` in the list of hosts',
  healing_blocked: '[healing](healing.md) cannot replace or remove a host that is down',
  quorum_at_risk: 'partitions will lose their quorum if one more host fails',
  zone_quorum: 'partitions will lose their quorum if one [zone](zones.md) fails',
  zones_uneven:
    'the hosts of one [zone](zones.md#deploy-in-three-zones) hold at least 20 % more data than those of another zone, relative to their weight',
  zone_missing: 'an owner seems to [be missing its zone setting](zones.md#a-wrong-or-missing-zone)',
  unreachable: 'hosts that are up [cannot reach each other](troubleshooting.md#connectivity-between-hosts)',
  links_blocked: 'hosts cannot connect to each other’s [ports](deployment.md#ports) for direct links',
  wire_version: 'the hosts’ releases have no protocol version in common',
  releases: 'the hosts run different releases, as during an [upgrade](upgrade.md)',
  bucket_unmet: 'a bucket’s reads or writes need more replicas than are up',
  bucket_offline: 'a bucket has a lower `n` than the cluster, and some of its keys have no replica that is up',
  bucket_replicas: 'a bucket’s `n` is above the number of hosts',
  bucket_resizing: 'a bucket’s `n` is changing',
  hints: 'hints (writes that a host stores for an unavailable owner) have not been delivered for a long time',
  uncompared: '[repair](repair.md) has not compared the replicas of a partition for a long time',
  deletions_held:
    '[purging or expiry is blocked](troubleshooting.md#disk-space-is-not-freed), so deleted or expired values take up space',
  restarts: 'an actor has restarted several times, at least once recently',
  overloaded: 'hosts have refused requests because of [overload](overload.md#what-helps) in the last minute',
  limited: 'a host has refused requests because of [rate limits](security.md)',
  user_expires:
    'the access of a [user](security.md#users-roles-and-grants) expires within 14 days, or expired within the last day',
  http_saturated: 'a host’s [HTTP thread is saturated](client-ports.md#a-saturated-http-thread)',
  clients_uneven: 'most requests [arrive at only some of the hosts](troubleshooting.md#clients-use-only-some-hosts)',
  autoscaler_stuck: 'the [autoscaler](autoscaling.md) cannot adjust the number of hosts to the load',
  setting_kept: 'a host’s [setting](configuration.md) differs from the value stored in the cluster, which remains in effect',
  jobs_parked: '[jobs](operate-jobs.md) are parked',
  jobs_failing: 'jobs are failing',
  jobs_late: 'jobs are overdue',
  jobs_unmeasured: 'a bucket’s jobs cannot be counted',
  group_failing: 'a [consumer group](operate-feeds.md#operate-groups) keeps failing to process the changes to some keys',
  group_starts_over: 'a consumer group has to start over and read all keys again',
  group_behind: 'a consumer group lags behind the writes',
  disk_high_water: 'a disk is above its [high-water mark](troubleshooting.md#free-a-full-disk), so writes may be refused',
  disk_full: 'a disk is [nearly full](troubleshooting.md#free-a-full-disk)',
  disk_filling: 'at its recent growth rate, a disk will [soon be full](troubleshooting.md#free-a-full-disk)',
  free_in_files: 'most of the space in a host’s files is free, and a [compaction](storage.md#compaction) would release it',
  table_undivided: 'a large table is not [divided](storage.md#a-divided-table) into parts',
  join_awaits_division: 'a host cannot finish joining until its table has been divided',
  parts_lost:
    '[parts of the table](storage.md#a-lost-part) could not be used, and their keys are lost unless another host has them',
  log_damaged:
    'the commit log [was damaged](recovery.md#recover-from-a-damaged-log), and the affected writes are lost unless another host has them',
  log_repaired: 'the commit log was damaged, but no writes were lost',
  files_moved: 'a host refuses writes, because its files were [moved or deleted](damage.md) while in use',
  table_stalled: 'a host cannot write its table',
  records_lost: '[damaged records](damage.md) had no other copy, so reads of their keys find no value',
  certificate: 'a [certificate](certificates.md) expires soon, or has expired',
  memory: 'little memory is available',
  parts_memory: 'the parts of a table may use too much memory',
  swapped: 'some of a host’s memory is swapped out',
  open_files: 'the limit on open files is low, or has almost been reached',
  address_space: 'too little address space is left to start a host or a thread',
  kernel: '`vm.overcommit_memory` or `net.core.somaxconn` limits the host',
  nats_server_outdated: 'the nats-server is [outdated](dependencies.md#nats-server), so other users of its machine can stop it',
  node_outdated: 'this version of Node is [outdated](dependencies.md#node), and no longer receives security fixes',
  configuration: 'a host on the doctor’s machine would refuse its configuration',
  data_refused: 'a host on the doctor’s machine would refuse its data directory',
  own_cluster:
    'the data directory on the doctor’s machine belongs to a single-host cluster, although the host is configured to join other hosts',
  nats_server: 'the doctor’s machine has no usable nats-server',
  port_taken: 'a host on the doctor’s machine could not open one of its [ports](deployment.md#ports)'
}

/** The further members that each reason has in JSON. */
const members: Readonly<Record<HealthCode, string>> = {
  no_quorum: '`partitions`, `of`; `dc` if there are several datacenters',
  groups_paused:
    '`owners`, `unreachable`, `needed`, `seen_from`; `dc` if there are several datacenters; `future`, if these are the owners after a ring change; `if_any`, if it is unknown whether groups exist',
  no_room:
    '`full` (the hosts), `partitions` that refuse writes, `of`; `blocking`, if hosts [block puts to all of their keys](failure-modes.md#a-disk-is-full-or-fails); `inside`, if all of them have free space inside their tables',
  founding: '`joined`, `of`',
  datacenter_leaving: '`dc`, `phase`: `closed` or `removed`',
  host_away: '`state`: `suspect` or `down`; `stopped` if it had announced a stop',
  healed_to_two: '`without`: the hosts that were removed',
  host_degraded: '`cause`: `disk_slow` or `disk_hangs`; `piled_up`',
  network_slow: '',
  host_unready: '`missing`, as in `/readyz`; `strain`, if load may be the cause: `overloaded` or `late`',
  actor_crashing: '`actor`, `error`',
  move_lacks_room: '`change`: `ring` or `n`',
  join_lacks_room: '`disk_of`',
  host_misplaced: '`kind`, `stage`, `setting`, `value`, `expected`',
  datacenter_behind: '`dc`, `from`, `seconds`, `keys`',
  clock_apart: '`offset_ms`',
  host_moving: '`phase`: `joining` or `leaving`',
  host_replacing: '`replaces`, `progress`',
  successor_refused: '`replaces`, `progress`',
  join_blocked: ''
}

/** These rows compute only whether there is a finding. Other rows that compute their severity can have either. */
const soleSeverities: Readonly<Partial<Record<Code, Severity>>> = { disk_high_water: 'problem', group_behind: 'warning' }

export function findingsDocument(): string {
  const reasons = codesOf(reasonRows).map(code => lineOf(code, members[code], reasonRows[code].holdsStop ? 'yes' : 'no'))
  return `# Findings

<!-- Generated from ops/findings/health-table.ts by: node build/ops/findings-document.js -->

This page explains the codes that \`carillon status --json\`, \`carillon doctor --json\` and \`/api/v1/findings\` report. The
[doctor](troubleshooting.md#doctor) suggests a fix for your situation, and \`carillon doctor --help\` lists the thresholds.

A *problem* needs action, a *warning* may become a problem, and a *note* is only for information. Programs should rely on the
\`code\`, because the wording may change. Later releases may add codes, so display the \`detail\` if a code is unknown.

## Reasons

A cluster is healthy if none of these reasons applies. \`carillon status --json\` and \`/api/v1/cluster\` list them, each with \`code\`,
\`severity\`, \`host\`, a sentence in \`detail\`, and the additional members in the table. Every reason except a note is also
reported as a finding. The last column says whether \`carillon wait\` waits until the reason no longer applies. The command prints
the other problems, but does not wait for them.

| code | severity | meaning | members | \`carillon wait\` waits |
|---|---|---|---|---|
${reasons.join('\n')}

## Findings about the cluster

These findings do not affect whether the cluster counts as healthy.

${tableOf(codesOf(checkRows))}

## Findings about a machine

These findings do not affect the cluster’s health either. Each host reports on its own machine. The doctor also checks the
machine on which it runs, if no host runs there or you pass \`--config\`. If the cluster is reachable, the results of that local
check are reported only as warnings.

${tableOf(codesOf(machineRows))}
`
}

function codesOf<Key extends Code>(rows: Readonly<Record<Key, unknown>>): Key[] {
  return (Object.keys(rows) as Key[]).sort()
}

function tableOf(codes: readonly Code[]): string {
  const lines = codes.map(code => lineOf(code, healthTable[code].cause))
  return ['| code | severity | meaning | cause or effect |', '|---|---|---|---|', ...lines].join('\n')
}

function lineOf(code: Code, ...furtherCells: readonly string[]): string {
  const { severity } = healthTable[code]
  const severities = typeof severity === 'string' ? severity : (soleSeverities[code] ?? 'problem or warning')
  return `| ${[`\`${code}\``, severities, meanings[code], ...furtherCells].join(' | ')} |`
}

// After a build, run from the root of the checkout.
if (process.argv[1] === fileURLToPath(import.meta.url)) writeFileSync('docs/findings.md', findingsDocument())
