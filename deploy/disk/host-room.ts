import { usableCores } from '../../bus/server/usable-cores.ts'
import { limits } from '../../model/limits.ts'
import { budgetBytesOf, type MemoryBudget } from '../../model/memory-budget.ts'
import type { Log } from '../../runtime/log.ts'
import { addressSpaceLeft, spareAddressSpace } from '../../storage/table/address-space.ts'
import type { HostSettings, SettingName } from '../configuration/configuration-schema.ts'
import { settings } from '../configuration/configuration-schema.ts'
import { prepareData } from './data-room.ts'
import { HostStartError } from '../host-start-error.ts'
import { portProblem, type WantedPort } from '../machine/port-check.ts'
import { usableMemory } from '../machine/usable-memory.ts'

/** How errors name settings: as a program writes them, or as flags. */
export type Spelling = 'name' | 'flag'

/** Address space for each thread's heap and stack, in bytes. */
const threadAddresses = 640 * 2 ** 20
/** Address space for memory that grows while the host runs, in bytes. */
const growthAddresses = 2 ** 30

/** Memory of a busy host without its data threads, in bytes. It includes the nats-server. */
const hostMemoryBytes = 256 * 2 ** 20
/** Memory that a busy data thread gets for its heap, its memory table and its share of the file cache, in bytes. */
const threadMemoryBytes = 176 * 2 ** 20

interface ThreadChoice {
  readonly threads: number
  readonly hotCacheBytes?: number | undefined
}

/** Number of data threads of the host. */
export function dataThreadsOf({ threads, hotCacheBytes = limits.hotCacheBytesDefault }: ThreadChoice): number {
  return threads > 0 ? threads : fittingThreads(usableCores(), usableMemory().bytes, hotCacheBytes)
}

/** The default number of data threads. A container with only a memory limit sees all cores of its machine. */
export function fittingThreads(cores: number, memoryBytes: number, hotCacheBytes: number): number {
  const byMemory = Math.floor((memoryBytes - hostMemoryBytes) / (threadMemoryBytes + hotCacheBytes))
  // One core remains for the nats-server, the doors and repair.
  return Math.max(1, Math.min(Math.ceil(cores) - 1, byMemory, limits.dataThreadsMax))
}

/** What one of the data threads gets of a budget on this machine. */
export function threadBytesOf(budget: MemoryBudget, threads: number, memoryBytes = usableMemory().bytes): number {
  return budgetBytesOf(budget, threads, memoryBytes)
}

/**
 * Checks ports, disk and address space before the host starts, because later failures are harder to understand. It creates the
 * data directory.
 * @throws {HostStartError}
 */
export async function checkRoom(host: HostSettings, log: Log, spelling: Spelling, hasPorts = true): Promise<void> {
  const spelled = (name: SettingName): string =>
    spelling === 'name' ? name : settings.find(setting => setting.name === name)!.flag
  const [taken] = hasPorts ? await takenPorts(host, spelled) : []
  if (taken !== undefined) throw new HostStartError('port_taken', taken)
  if (prepareData(host.data, spelled('data')))
    log.warn({ data: host.data }, 'the disk is full: writes will be refused until you free some space')
  const threads = dataThreadsOf(host)
  const needed = addressBytesOf(threads)
  spareAddressSpace()
  const left = addressSpaceLeft()
  if (left < needed) {
    const [has, takes] = [left, needed].map(bytes => `${(bytes / 2 ** 30).toFixed(1)} GiB`)
    throw new HostStartError(
      'address_space',
      `${has} of address space is available to this process, but a host with ${threads === 1 ? 'one data thread' : `${threads} data threads`} needs ${takes}: raise the limit (ulimit -v)${threads === 1 ? '' : `, or set ${spelled('threads')} lower`}`
    )
  }
}

/** Address space that a host with this number of data threads needs to start. */
export function addressBytesOf(threads: number): number {
  // The host has two more threads: one for its API, and one for membership and repair.
  return (threads + 2) * threadAddresses + growthAddresses
}

/** A sentence about each port that the host needs and cannot open. @param spelled the name of a setting, for people */
export async function takenPorts(host: HostSettings, spelled: (name: SettingName) => string): Promise<string[]> {
  const wanted = [
    ...portsOf(host, spelled).map(port => ({ port, bind: host.bind })),
    ...loopbackPortsOf(host, spelled).map(port => ({ port, bind: '127.0.0.1' }))
  ]
  const problems: string[] = []
  for (let thread = 0; host.httpThreadsPort > 0 && thread < dataThreadsOf(host); thread++) {
    const own = { port: host.httpThreadsPort + thread, use: `HTTP of data thread ${thread}, ${spelled('httpThreadsPort')}` }
    const other = wanted.find(({ port }) => port.port === own.port)?.port
    if (other === undefined) wanted.push({ port: own, bind: host.bind })
    else problems.push(`port ${own.port} (${own.use}) is also used for ${other.use}`)
  }
  for (const { port, bind } of wanted) {
    const problem = await portProblem([port], bind)
    if (problem !== undefined) problems.push(problem)
  }
  for (const link of linkPortsOf(host, thread => `data thread ${thread}, ${spelled('linksPort')}`)) {
    const other = wanted.find(({ port }) => port.port === link.port)?.port
    const problem =
      other === undefined ? await portProblem([link], host.bind) : `port ${link.port} (${link.use}) is also used for ${other.use}`
    if (problem !== undefined) problems.push(problem)
  }
  return problems
}

/** The ports of the data threads, if they are fixed. Clients rely on those, so a host does not start without them. */
export function linkPortsOf(
  host: ThreadChoice & Pick<HostSettings, 'linksPort'>,
  useOf: (thread: number) => string
): WantedPort[] {
  const length = host.linksPort === 0 ? 0 : dataThreadsOf(host)
  return Array.from({ length }, (_, thread) => ({ port: host.linksPort + thread, use: useOf(thread) }))
}

function portsOf(
  { httpPort, opsPort, natsPort, routePort, gatewayPort, busServers }: HostSettings,
  spelled: (name: SettingName) => string
): WantedPort[] {
  const http = [
    { port: httpPort, use: `HTTP, ${spelled('httpPort')}` },
    { port: opsPort, use: `HTTP for operations, ${spelled('opsPort')}` }
  ]
  if (busServers.length > 0) return http
  return [
    ...http,
    { port: natsPort, use: `NATS, ${spelled('natsPort')}` },
    { port: routePort, use: `NATS routes, ${spelled('routePort')}` },
    { port: gatewayPort, use: `NATS gateway, ${spelled('gatewayPort')}` }
  ]
}

function loopbackPortsOf({ monitorPort, busServers }: HostSettings, spelled: (name: SettingName) => string): WantedPort[] {
  return busServers.length > 0 ? [] : [{ port: monitorPort, use: `NATS monitor, ${spelled('monitorPort')}` }]
}
