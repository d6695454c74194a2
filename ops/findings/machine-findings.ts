import { bytesText, durationText } from '../../api/wording.ts'
import { isStoppable } from '../../bus/server/nats-binary.ts'
import type { MachineFacts } from '../../model/machine-facts.ts'
import { compactedMemoryShare, partsMemoryBytes } from '../../model/table-parts.ts'
import { diskFindings } from './disk-findings.ts'
import type { Finding } from './finding.ts'
import { found } from './health-table.ts'
import { logFindings, lossFindings, partFindings, stallFindings } from './log-findings.ts'

/** Listen backlog that a host needs when all of its clients reconnect at once. */
const waitingConnectionsMin = 512
/** A compaction is suggested if this much is free inside a host's files, and that is over half of them. */
const freeInsideBytesMin = 2 ** 30
const swappedBytesMin = 64 * 2 ** 20
/** Address space and memory that a host needs to restart a thread. */
const threadBytes = 2 ** 30
/** The oldest line of Node that still gets security fixes. */
const nodeMajorMin = 22

/** What is wrong with one machine. The findings name no hosts. @param absent see `absentNames` */
export function machineFindings(
  machine: MachineFacts,
  nowMs: number,
  host = 'NAME',
  absent: readonly string[] = []
): readonly Finding[] {
  return [
    ...logFindings(machine.log_damage),
    ...diskFindings(machine.disk, absent),
    ...stallFindings(machine.table_stall),
    ...lossFindings(machine.has_lost_records),
    ...partFindings(machine.damaged_parts),
    ...spaceFindings(machine, host),
    ...divisionFindings(machine, host),
    ...certificateFindings(machine, nowMs),
    ...memoryFindings(machine),
    ...partMemoryFindings(machine),
    ...fileFindings(machine),
    ...addressFindings(machine),
    ...kernelFindings(machine),
    ...natsFindings(machine),
    ...nodeFindings(machine)
  ]
}

function spaceFindings({ disk: { data_bytes: bytes = 0, data_free_bytes: free = 0 } }: MachineFacts, host: string): Finding[] {
  if (free < Math.max(freeInsideBytesMin, bytes / 2)) return []
  return found('free_in_files', `${bytesText(free)} of the ${bytesText(bytes)} in the host’s files are free`, { host })
}

function divisionFindings({ undivided, disk }: MachineFacts, host: string): Finding[] {
  if (undivided === undefined) return []
  const what = `the table is a single file of ${bytesText(disk.table_bytes ?? 0)}`
  const { why } = undivided
  return found('table_undivided', why === undefined ? what : { what: `${what}, and cannot be divided`, why }, { host })
}

function partMemoryFindings({ disk: { table_parts: parts = 0 }, memory: { bytes } }: MachineFacts): Finding[] {
  const needed = partsMemoryBytes(parts)
  if (needed <= bytes * compactedMemoryShare) return []
  return found(
    'parts_memory',
    `the table’s ${parts} parts can use up to ${bytesText(needed)} of the ${bytesText(bytes)} of memory`
  )
}

function certificateFindings({ certificate_expires_ms: expiresMs }: MachineFacts, nowMs: number): Finding[] {
  if (expiresMs === null) return []
  const secondsLeft = (expiresMs - nowMs) / 1_000
  const what = secondsLeft < 0 ? 'the certificate has expired' : `the certificate expires in ${durationText(secondsLeft)}`
  return found('certificate', what, { secondsLeft })
}

function memoryFindings({ memory: { bytes, available_bytes: left, swapped_bytes: swapped } }: MachineFacts): Finding[] {
  return [
    ...(left === null
      ? []
      : found('memory', `only ${bytesText(left)} of the ${bytesText(bytes)} of memory is available`, {
          shareLeft: left / bytes
        })),
    ...(swapped === null || swapped < swappedBytesMin
      ? []
      : found('swapped', `${bytesText(swapped)} of the host’s memory is swapped out`))
  ]
}

function fileFindings({ open_files: { limit, used } }: MachineFacts): Finding[] {
  if (limit === null) return []
  const what = `the limit on open files and connections is only ${limit}${used === null ? '' : `, and ${used} are open`}`
  return found('open_files', what, { used: used ?? 0, limit })
}

function addressFindings({ address_space_left_bytes: left }: MachineFacts): Finding[] {
  if (left === null || left >= threadBytes) return []
  return found(
    'address_space',
    `only ${bytesText(Math.max(0, left))} of address space is left, which is too little to restart a thread`
  )
}

function kernelFindings({ kernel: { waiting_connections_max: waiting, commit_left_bytes: left } }: MachineFacts): Finding[] {
  const findings: Finding[] = []
  if (left !== null && left < threadBytes) {
    const what = `the kernel allows only ${bytesText(Math.max(0, left))} more memory to be allocated (vm.overcommit_memory is 2)`
    findings.push(...found('kernel', what, { setting: 'overcommit_memory' }))
  }
  if (waiting !== null && waiting < waitingConnectionsMin) {
    const what = `only ${waiting} connections may wait to be accepted (net.core.somaxconn)`
    findings.push(...found('kernel', what, { setting: 'somaxconn' }))
  }
  return findings
}

/** What is wrong with the nats-server that a host runs, or would run. */
function natsFindings({ nats_server_version: version }: MachineFacts): Finding[] {
  if (!version || !isStoppable({ version })) return []
  return found('nats_server_outdated', {
    what: `nats-server ${version} is outdated`,
    why: 'other users of its machine can stop it'
  })
}

function nodeFindings({ node_version: version }: MachineFacts): Finding[] {
  if (!version || Number.parseInt(version, 10) >= nodeMajorMin) return []
  return found('node_outdated', { what: `Node ${version} is outdated`, why: 'it no longer receives security fixes' })
}
