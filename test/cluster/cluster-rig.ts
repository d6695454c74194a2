import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'
import { claimBasePort } from '../../bench/peers/free-ports.ts'
import { until } from '../../bench/targets/waiting.ts'
import { DevCluster, type DevOptions } from '../../deploy/dev.ts'
import type { Fault } from '../../deploy/threads/fault-injection.ts'
import { hasProc, processesWith } from './processes.ts'

const hostsMax = 8
const patientMs = 30_000

// Hosts inherit the flags of this process. With the source maps of tests, they would start more slowly and need 10 MB more.
process.execArgv = process.execArgv.filter(flag => flag !== '--enable-source-maps')

/** Starts a real cluster on this machine, with its own ports and directory. It is stopped when the test ends. */
export async function startCluster(t: Test, options: Partial<DevOptions> = {}): Promise<DevCluster> {
  const data = options.data ?? temporaryDirectory(t)
  // Only the hosts that this process starts read it.
  process.env['CARILLON_FAULTS'] = 'on'
  const basePort = options.basePort ?? (await freeBasePort())
  const cluster = new DevCluster({
    hosts: 3,
    data,
    basePort,
    threads: 1,
    token: '',
    logLevel: 'error',
    say: line => t.comment(line),
    ...options,
    // Hosts join faster if there are fewer partitions to hand over.
    settings: { partitions: 32, ...options.settings }
  })
  t.teardown(() => endCluster(cluster, data))
  await cluster.start()
  return cluster
}

/** For a test that harms no host, and has to pass on a busy machine: requests wait much longer than by default. */
export function startPatientCluster(t: Test, options: Partial<DevOptions> = {}): Promise<DevCluster> {
  return startCluster(t, { ...options, settings: { 'request-timeout-ms': patientMs, ...options.settings } })
}

/** Hosts that this test starts repair and evict sooner. Not for tests of read repair or handoff: exchanges would do their work. */
export function hastenHosts(t: Test): void {
  process.env['CARILLON_TEST_HASTE'] = 'on'
  t.teardown(() => void delete process.env['CARILLON_TEST_HASTE'])
}

/** Kills all processes of a cluster. Clean stops take seconds, and have tests of their own. */
async function endCluster(cluster: DevCluster, data: string): Promise<void> {
  // From now on no host is restarted.
  const stopped = cluster.stop()
  // Killed processes write no coverage.
  if (hasProc && process.env['NODE_V8_COVERAGE'] === undefined) {
    for (const { pid } of processesWith(data)) {
      try {
        process.kill(pid, 'SIGKILL')
      } catch {
        // It has ended by itself.
      }
    }
    await until('all processes of the cluster have ended', () => processesWith(data).length === 0)
  }
  await stopped
}

export function temporaryDirectory(t: Test): string {
  const directory = mkdtempSync(join(tmpdir(), 'carillon-test-'))
  t.teardown(() => rmSync(directory, { recursive: true, force: true }))
  return directory
}

/** @returns a base port, with its derived ports for this process alone; hosts begin at the next one */
export function freeBasePort(): Promise<number> {
  return claimBasePort(hostsMax)
}

export function inject(cluster: DevCluster, host: string, thread: string, fault: Fault): void {
  cluster.processOf(host)?.send({ thread, fault })
}

/** Pause between the operations of a client, so that its load leaves CPU time for hosts and other tests. */
const loadPauseMs = 30

export function pauseLoad(): Promise<void> {
  return new Promise(resolve => setTimeout(resolve, loadPauseMs))
}

/** How many hosts a reply of `/api/v1/cluster` shows as up. Until a host knows the ring, its reply is a problem without hosts. */
export function hostsUpIn(reply: unknown): number {
  const { hosts = [] } = reply as { readonly hosts?: readonly { readonly state: string }[] }
  return hosts.filter(({ state }) => state === 'up').length
}

/** Fetches a JSON document from a host over HTTP. */
export async function ask<T>(port: number, path: string): Promise<T> {
  const response = await fetch(`http://127.0.0.1:${port}${path}`, { signal: AbortSignal.timeout(5_000) })
  return (await response.json()) as T
}
