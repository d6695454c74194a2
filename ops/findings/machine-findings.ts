import { bytesText, durationText } from '../../api/wording.ts'
import type { MachineFacts } from '../../model/machine-facts.ts'
import type { Finding } from './finding.ts'
import { logFindings, lossFindings, stallFindings } from './log-findings.ts'
import { natsFindings } from './nats-findings.ts'

/** Thresholds at which the use of a resource becomes a warning or a problem. */
const diskShares = { warning: 0.85, problem: 0.95 }
const memoryLeftShares = { warning: 0.1, problem: 0.05 }
const filesShares = { warning: 0.6, problem: 0.8 }
/**
 * Thresholds for the time until a disk is full or a certificate expires. Hosts warn 21 days before a certificate expires, and
 * alerts fire 14 days before.
 */
const diskSeconds = { warning: 7 * 86_400, problem: 86_400 }
const certificateSeconds = { warning: 21 * 86_400, problem: 14 * 86_400 }
/** Number of files that a host should be able to open. Each connection counts as one. */
const openFilesMin = 4_096
/** Listen backlog that a host needs when all of its clients reconnect at once. */
const waitingConnectionsMin = 512
/** A compaction is suggested if this much is free inside a host's files, and that is over half of them. */
const freeInsideBytesMin = 2 ** 30
const swappedBytesMin = 64 * 2 ** 20
/** Address space and memory that a host needs to restart a thread. */
const threadBytes = 2 ** 30

export type MachineFinding = Omit<Finding, 'hosts'>

/** What is wrong with one machine. */
export function machineFindings(machine: MachineFacts, nowMs: number, host = 'NAME'): readonly MachineFinding[] {
  return [
    ...logFindings(machine.log_damage),
    ...diskFindings(machine),
    ...stallFindings(machine.table_stall),
    ...lossFindings(machine.has_lost_records),
    ...spaceFindings(machine, host),
    ...certificateFindings(machine, nowMs),
    ...memoryFindings(machine),
    ...limitFindings(machine),
    ...kernelFindings(machine),
    ...natsFindings(machine)
  ]
}

function diskFindings({ disk }: MachineFacts): MachineFinding[] {
  const { bytes, used_bytes: used, full_in_seconds: seconds, refuses_writes: refusesWrites = false } = disk
  if (bytes === 0) return []
  const remedy = 'free space, enlarge the disk, or add hosts: writes are refused once it is full'
  const share = used / bytes
  const level = share >= diskShares.problem ? 'problem' : share >= diskShares.warning ? 'warning' : undefined
  const found: MachineFinding[] = []
  const text = `the disk is ${Math.floor(100 * share)} % full, ${bytesText(bytes - used)} are free`
  if (refusesWrites)
    found.push({
      severity: 'problem',
      code: 'disk_high_water',
      detail: `${text}: that is above the high-water mark (storage.highWater), so clients may only read and delete`,
      remedy: 'free space, enlarge the disk, or add hosts: clients can write again once there is room'
    })
  else if (level !== undefined) found.push({ severity: level, code: 'disk_full', detail: text, remedy })
  const soon = seconds === null ? undefined : severityBelow(seconds, diskSeconds)
  const { observed_seconds: observed, used_bytes_per_second: all, data_bytes_per_second: own } = disk.growth ?? {}
  const pace = observed === undefined ? 'its recent pace' : `the pace of the last ${durationText(observed)}`
  const isByOthers = typeof all === 'number' && typeof own === 'number' && all > 2 * own
  if (seconds !== null && soon !== undefined)
    found.push({
      severity: soon,
      code: 'disk_filling',
      detail: `at ${pace} the disk will be full in ${durationText(seconds)}`,
      remedy: isByOthers ? 'other files grow faster than the host’s own: find what else writes to that disk, and stop it' : remedy
    })
  return found
}

function spaceFindings(
  { disk: { data_bytes: bytes = 0, data_free_bytes: free = 0 } }: MachineFacts,
  host: string
): MachineFinding[] {
  if (free < Math.max(freeInsideBytesMin, bytes / 2)) return []
  const detail = `${bytesText(free)} of the ${bytesText(bytes)} in the host’s files are free`
  return [
    {
      severity: 'warning',
      code: 'free_in_files',
      detail,
      remedy: `run carillon compact --host ${host}, unless new data will fill them`
    }
  ]
}

function certificateFindings({ certificate_expires_ms: expiresMs }: MachineFacts, nowMs: number): MachineFinding[] {
  if (expiresMs === null) return []
  const seconds = (expiresMs - nowMs) / 1_000
  const severity = severityBelow(seconds, certificateSeconds)
  if (severity === undefined) return []
  const detail = seconds < 0 ? 'the certificate has expired' : `the certificate expires in ${durationText(seconds)}`
  return [{ severity, code: 'certificate', detail, remedy: 'replace the files of tls.cert and tls.key; no restart is needed' }]
}

function memoryFindings({ memory }: MachineFacts): MachineFinding[] {
  const { bytes, available_bytes: left, swapped_bytes: swapped } = memory
  const found: MachineFinding[] = []
  const severity = left === null ? undefined : severityBelow(left / bytes, memoryLeftShares)
  if (left !== null && severity !== undefined)
    found.push({
      severity,
      code: 'memory',
      detail: `only ${bytesText(left)} of ${bytesText(bytes)} memory are available`,
      remedy: 'add memory, or move other programs: the system ends processes once none is left'
    })
  if (swapped !== null && swapped >= swappedBytesMin)
    found.push({
      severity: 'warning',
      code: 'swapped',
      detail: `${bytesText(swapped)} of the host’s memory are in the swap space`,
      remedy: 'add memory, or turn swapping off (swapoff -a): requests wait for the disk'
    })
  return found
}

function limitFindings({ open_files: files, address_space_left_bytes: addresses }: MachineFacts): MachineFinding[] {
  const { limit, used } = files
  const remedy = 'raise the limit (ulimit -n 65536, or LimitNOFILE=65536 in the service)'
  const found: MachineFinding[] = []
  const share = limit === null || used === null ? 0 : used / limit
  if (share >= filesShares.warning)
    found.push({
      severity: share >= filesShares.problem ? 'problem' : 'warning',
      code: 'open_files',
      detail: `${used} of ${limit} files and connections are open`,
      remedy
    })
  else if (limit !== null && limit < openFilesMin)
    found.push({ severity: 'warning', code: 'open_files', detail: `only ${limit} files and connections may be open`, remedy })
  if (addresses !== null && addresses < threadBytes)
    found.push({
      severity: 'problem',
      code: 'address_space',
      detail: `only ${bytesText(Math.max(0, addresses))} of address space are left, too little to restart a thread`,
      remedy: 'raise the limit (ulimit -v unlimited)'
    })
  return found
}

function kernelFindings({ kernel }: MachineFacts): MachineFinding[] {
  const { waiting_connections_max: waiting, commit_left_bytes: left } = kernel
  const found: MachineFinding[] = []
  if (left !== null && left < threadBytes)
    found.push({
      severity: 'problem',
      code: 'kernel',
      detail: `the kernel lets programs allocate only ${bytesText(Math.max(0, left))} more (vm.overcommit_memory is 2)`,
      remedy: 'run sysctl -w vm.overcommit_memory=0, or add swap space'
    })
  if (waiting !== null && waiting < waitingConnectionsMin)
    found.push({
      severity: 'warning',
      code: 'kernel',
      detail: `only ${waiting} connections may wait to be accepted (net.core.somaxconn)`,
      remedy: 'run sysctl -w net.core.somaxconn=4096, or clients that return at once are refused'
    })
  return found
}

function severityBelow(value: number, bounds: Readonly<Record<Finding['severity'], number>>): Finding['severity'] | undefined {
  return value < bounds.problem ? 'problem' : value < bounds.warning ? 'warning' : undefined
}
