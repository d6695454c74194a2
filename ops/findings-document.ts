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
  no_room: 'disks of owners or future owners are full, or above their [high-water mark](troubleshooting.md#free-a-full-disk)',
  founding: 'some founding hosts have not joined',
  datacenter_leaving: 'the removal of a datacenter is not complete',
  host_away: 'a host does not answer the others',
  healed_to_two: 'the cluster has [healed](healing.md) to two hosts, and still lacks its third',
  host_degraded: 'a host’s disk is slow or hangs',
  network_slow: 'a host’s round trips are slow',
  host_unready: 'a host’s own test requests fail',
  actor_crashing: 'an actor keeps crashing',
  move_lacks_room: 'a host has [no room](growing.md#room-on-the-disks) for the data that it gains',
  join_lacks_room: 'a newcomer waits, because its join would not fit',
  host_misplaced:
    'a newcomer’s [zone](zones.md#a-forgotten-zone) or [dc](datacenters.md#a-wrong-or-forgotten-dc) looks like a mistake',
  datacenter_behind: 'a datacenter lacks writes that are over 30 s old',
  clock_apart: 'a wall clock is over 500 ms off',
  host_moving: 'a host joins or leaves',
  host_replacing: 'a successor [replaces](recovery.md#replace-a-host) a dead host, or is waiting to do so',
  successor_refused: 'a successor [will not replace](recovery.md#if-the-successor-does-not-begin) the host that it names',
  join_blocked: 'a host cannot join while another is down',
  no_cluster: 'the doctor cannot reach the cluster, or is refused',
  not_checked: 'hosts, jobs or groups could not be checked',
  host_slow: 'a host is up, but did not answer the command in time',
  address_unknown:
    'an address that the command was given does not answer, no host advertises it, and no host that is down explains it',
  host_waiting: 'a newcomer waits for a plan, and has `waiting: true` in the list of hosts',
  healing_blocked: '[healing](healing.md) cannot replace or remove a host that is down',
  quorum_at_risk: 'partitions lose their quorum if one more host fails',
  zone_quorum: 'partitions lose their quorum if one [zone](zones.md) fails',
  zones_uneven:
    'the hosts of one [zone](zones.md#deploy-in-three-zones) hold at least a fifth more than those of another, for their weight',
  zone_missing: 'an owner seems to [lack its zone](zones.md#a-forgotten-zone)',
  unreachable: 'hosts that are up [do not reach each other](troubleshooting.md#who-reaches-whom)',
  links_blocked: 'hosts cannot connect to each other’s [ports](deployment.md#ports) for direct links',
  wire_version: 'the hosts’ releases have no version of the protocol in common',
  releases: 'the hosts run different releases, as during an [upgrade](upgrade.md)',
  bucket_unmet: 'a bucket’s reads or writes need more replicas than are up',
  bucket_replicas: 'a bucket’s `n` is above the number of hosts',
  bucket_resizing: 'a bucket’s `n` is changing',
  hints: 'writes that a host keeps for an owner have long been undelivered',
  uncompared: '[repair](repair.md) is late in comparing a partition',
  deletions_held:
    '[purges or expiry wait](troubleshooting.md#disk-space-is-not-freed), so deleted or expired values take up space',
  restarts: 'an actor has restarted several times, and once recently',
  overloaded: 'hosts have refused requests for [overload](overload.md#what-helps) in the last minute',
  limited: 'a host has refused requests because of [rate limits](security.md)',
  user_expires:
    'the access of a [user](security.md#users-roles-and-grants) expires within 14 days, or expired within the last day',
  http_saturated: 'a host’s [HTTP thread is saturated](client-ports.md#a-saturated-http-thread)',
  clients_uneven: 'most requests [enter at only some hosts](troubleshooting.md#clients-use-only-some-hosts)',
  autoscaler_stuck: 'the [autoscaler](autoscaling.md) cannot do what the load asks for',
  setting_kept: 'a host’s [setting](configuration.md) differs from the stored value, which stays',
  jobs_parked: '[jobs](operate-jobs.md) are parked',
  jobs_failing: 'jobs are failing',
  jobs_late: 'jobs are overdue',
  jobs_unmeasured: 'a bucket’s jobs cannot be counted',
  group_failing: 'a [consumer group](operate-feeds.md#operate-groups) fails on the changes of some keys',
  group_starts_over: 'a consumer group has to start over',
  group_behind: 'a consumer group lags behind the writes',
  disk_high_water: 'a disk is above its [high-water mark](troubleshooting.md#free-a-full-disk), so writes may be refused',
  disk_full: 'a disk is [nearly full](troubleshooting.md#free-a-full-disk)',
  disk_filling: 'at its recent pace, a disk will [soon be full](troubleshooting.md#free-a-full-disk)',
  free_in_files: 'most of the space in a host’s files is free, and a [compaction](storage.md#compaction) would return it',
  table_undivided: 'a large table is not [divided](storage.md#a-divided-table) into parts',
  join_awaits_division: 'a host’s join waits for the division of its table',
  parts_lost:
    '[parts of the table](storage.md#a-lost-part) could not be used, and their keys are lost unless another host has them',
  log_damaged:
    'the commit log [was damaged](recovery.md#go-on-after-a-damaged-log), and the writes there are lost unless another host has them',
  log_repaired: 'the commit log was damaged, but all writes were saved',
  files_moved: 'a host refuses writes, because its files were [moved or deleted](damage.md) while in use',
  table_stalled: 'a host cannot write its table',
  records_lost: '[damaged records](damage.md) had no other copy, so their keys read as absent',
  certificate: 'a [certificate](certificates.md) expires soon, or has expired',
  memory: 'little memory is available',
  parts_memory: 'the parts of a table may take too much memory',
  swapped: 'some of a host’s memory is in the swap space',
  open_files: 'the limit of open files is low, or nearly reached',
  address_space: 'too little address space is left to start a host or a thread',
  kernel: '`vm.overcommit_memory` or `net.core.somaxconn` limits the host',
  nats_server_outdated: 'the nats-server is [outdated](dependencies.md#nats-server), so other users of its machine can stop it',
  node_outdated: 'this version of Node is [outdated](dependencies.md#node), and gets no more security fixes',
  configuration: 'a host on the doctor’s machine would refuse its configuration',
  data_refused: 'a host on the doctor’s machine would refuse its data directory',
  own_cluster: 'the data directory on the doctor’s machine holds a cluster of one host, although it is set to join others',
  nats_server: 'the doctor’s machine has no usable nats-server',
  port_taken: 'a host on the doctor’s machine could not open one of its [ports](deployment.md#ports)'
}

/** The further members that each reason has in JSON. */
const members: Readonly<Record<HealthCode, string>> = {
  no_quorum: '`partitions`, `of`; `dc` if there are several',
  groups_paused:
    '`owners`, `unreachable`, `needed`, `seen_from`; `dc` if there are several; `future`, if these are the owners after a change of the ring; `if_any`, if it is unknown whether groups exist',
  no_room:
    '`full` (the hosts), `partitions` that refuse writes, `of`; `blocking`, if hosts [stop the puts of all their keys](failure-modes.md#a-disk-is-full-or-fails); `inside`, if all have room inside their tables',
  founding: '`joined`, `of`',
  datacenter_leaving: '`dc`, `phase`: `closed` or `removed`',
  host_away: '`state`: `suspect` or `down`; `stopped` if it had announced a stop',
  healed_to_two: '`without`: the hosts that were taken out',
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

This page is for operators who look up a code of \`carillon status --json\`, \`carillon doctor --json\` or \`/api/v1/findings\`. The
[doctor](troubleshooting.md#doctor) prints the remedy for your case, and \`carillon doctor --help\` has the thresholds.

A *problem* needs action, a *warning* may become a problem, and a *note* needs nothing. Programs should read the \`code\`, since
sentences may change. Later releases may add codes: show the \`detail\` of one that you do not know.

## Reasons

A cluster is healthy if none of these reasons applies. \`carillon status --json\` and \`/api/v1/cluster\` list them, each with \`code\`,
\`severity\`, \`host\`, a sentence in \`detail\`, and the further members below. Each reason is also a finding, unless it is a note.
\`carillon wait\` names the problems that it does not wait for.

| code | severity | meaning | members | \`carillon wait\` waits |
|---|---|---|---|---|
${reasons.join('\n')}

## Findings about the cluster

By themselves, these findings do not change whether the cluster counts as healthy.

${tableOf(codesOf(checkRows))}

## Findings about a machine

These do not decide the health either. Each host reports on its own machine. The doctor also checks the machine on which it runs,
if no host runs there or you pass \`--config\`. While a cluster answers, what that check finds is only a warning.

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
