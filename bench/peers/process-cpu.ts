import { readdirSync, readFileSync } from 'node:fs'
import type { TargetProcess } from './target.ts'

/** On Linux, /proc counts CPU time in hundredths of a second (USER_HZ). */
export const microsecondsPerTick = 10_000

export interface ProcessStat {
  readonly pid: number
  readonly command: string
  readonly parent: number
  /** User and system time of all threads, in microseconds. */
  readonly cpuMicroseconds: number
}

/**
 * @param text content of /proc/PID/stat
 * @returns undefined if the text is invalid
 * @see proc(5)
 */
export function statOf(text: string): ProcessStat | undefined {
  // The command is in parentheses, and may itself contain parentheses and spaces.
  const open = text.indexOf('(')
  const close = text.lastIndexOf(')')
  if (open < 0 || close < open) return undefined
  const pid = Number(text.slice(0, open))
  const fields = text.slice(close + 2).split(' ')
  const parent = Number(fields[1])
  const ticks = Number(fields[11]) + Number(fields[12])
  if (!Number.isInteger(pid) || !Number.isInteger(parent) || !Number.isFinite(ticks)) return undefined
  return { pid, command: text.slice(open + 1, close), parent, cpuMicroseconds: ticks * microsecondsPerTick }
}

/** @returns undefined if the process does not exist, or the system has no /proc */
export function readStat(pid: number): ProcessStat | undefined {
  return statIn(`/proc/${pid}`)
}

/** The threads of a process, each with its own id, name and CPU time. Before Node 24, threads have no names of their own. */
export function threadStats(pid: number): ProcessStat[] {
  return readdirSync(`/proc/${pid}/task`).flatMap(thread => statIn(`/proc/${pid}/task/${thread}`) ?? [])
}

function statIn(folder: string): ProcessStat | undefined {
  try {
    return statOf(readFileSync(`${folder}/stat`, 'latin1'))
  } catch {
    return undefined
  }
}

/** Processes of the hosts and all their descendants. Nats-servers have a role of their own; others count as part of the host. */
export function withDescendants(hostPids: readonly number[], all: readonly ProcessStat[]): TargetProcess[] {
  const children = new Map<number, ProcessStat[]>()
  for (const stat of all) {
    const siblings = children.get(stat.parent)
    if (siblings === undefined) children.set(stat.parent, [stat])
    else siblings.push(stat)
  }
  const known = new Set(all.map(stat => stat.pid))
  const found = new Map<number, TargetProcess>()
  const visit = (pid: number, role: TargetProcess['role']) => {
    if (found.has(pid)) return
    found.set(pid, { pid, role })
    for (const child of children.get(pid) ?? []) visit(child.pid, child.command.startsWith('nats-server') ? 'nats' : role)
  }
  for (const pid of hostPids) if (known.has(pid)) visit(pid, 'hosts')
  return [...found.values()]
}

export function allProcesses(): ProcessStat[] {
  let names: string[]
  try {
    names = readdirSync('/proc')
  } catch {
    return []
  }
  const stats: ProcessStat[] = []
  for (const name of names) {
    if (!/^\d+$/.test(name)) continue
    const stat = readStat(Number(name))
    if (stat !== undefined) stats.push(stat)
  }
  return stats
}

/** CPU time used so far, in microseconds. Undefined if no process here has the role, or if one of them has exited. */
export interface CpuReading {
  readonly client: number
  readonly hosts: number | undefined
  readonly nats: number | undefined
  readonly peer: number | undefined
}

export function readCpu(processes: readonly TargetProcess[]): CpuReading {
  const { user, system } = process.cpuUsage()
  return {
    client: user + system,
    hosts: cpuOf(processes, 'hosts'),
    nats: cpuOf(processes, 'nats'),
    peer: cpuOf(processes, 'peer')
  }
}

function cpuOf(processes: readonly TargetProcess[], role: TargetProcess['role']): number | undefined {
  let sum: number | undefined
  for (const { pid, role: own } of processes) {
    if (own !== role) continue
    const stat = readStat(pid)
    // The CPU time of a process is lost once it has exited.
    if (stat === undefined) return undefined
    sum = (sum ?? 0) + stat.cpuMicroseconds
  }
  return sum
}

/** CPU time per operation, in microseconds; null if unknown. */
export interface CpuPerOperation {
  readonly client: number | null
  readonly hosts: number | null
  readonly nats: number | null
  /** All processes of a peer. */
  readonly peer: number | null
}

export function cpuPerOperation(before: CpuReading, after: CpuReading, operations: number): CpuPerOperation {
  const of = (from: number | undefined, to: number | undefined) =>
    from === undefined || to === undefined || operations === 0 ? null : Math.round(((to - from) / operations) * 10) / 10
  return {
    client: of(before.client, after.client),
    hosts: of(before.hosts, after.hosts),
    nats: of(before.nats, after.nats),
    peer: of(before.peer, after.peer)
  }
}

/** CPU time of all processes, the client included; null if part of it is unknown. */
export function cpuSum({ client, hosts, nats, peer }: CpuPerOperation): number | null {
  const servers = cpuOfServers({ client, hosts, nats, peer })
  return client === null || servers === null ? null : client + servers
}

/** CPU time of the system's processes, without the client; null if unknown. */
export function cpuOfServers({ hosts, nats, peer }: CpuPerOperation): number | null {
  if (peer !== null) return peer
  return hosts === null ? null : hosts + (nats ?? 0)
}
