import type { ChildProcess } from 'node:child_process'
import { closeSync, openSync, readFileSync, rmSync } from 'node:fs'
import type { IncomingMessage } from 'node:http'
import { get } from 'node:https'
import { join as joinPath } from 'node:path'
import { text as textOfStream } from 'node:stream/consumers'
import { inheritedEnvironment } from '../bench/targets/processes.ts'
import type { FaultMessage } from '../deploy/threads/fault-injection.ts'
import { until } from '../bench/targets/waiting.ts'
import { carillonPath, endProcess, type HostSite, isRunning, launchHost } from '../deploy/host-process.ts'
import { processesWith } from '../test/cluster/processes.ts'

const restartDelayMs = 500
const endMsMax = 20_000
/** Exit statuses of a host that has left the cluster: 0 when it leaves, 3 if it is started again afterwards. */
const leftStatuses: readonly string[] = ['0', '3']

/** Where a host runs, and how to start programs there. */
export interface HostPlace extends HostSite {
  /** Number of the host, from 1. */
  readonly number: number
  readonly dc: string
  /** Address at which this process reaches the host. */
  readonly address: string
  /** Address that the host binds to. */
  readonly bind: string
  /** Port for direct links to its data thread; 0: any free port. */
  readonly linksPort: number
  /** 0 if there is only one datacenter. */
  readonly gatewayPort: number
  readonly logFile: string
  /** Folder with the authority, and a certificate for `address`; undefined: no TLS. */
  readonly certificates?: string | undefined
  /** Path of the command that it runs; undefined: that of this build. */
  readonly hostProgram?: string | undefined
  /** Further settings, by flag. */
  readonly flags: Readonly<Record<string, number>>
  readonly environment: Readonly<Record<string, string>>
  /** The command line that runs a program in the host's place. */
  command(program: string, args: readonly string[]): { program: string; args: string[] }
}

/** The other hosts that a host's settings name. */
export interface HostLinks {
  /** Route addresses in its own datacenter. */
  readonly join: readonly string[]
  /** Gateways of other datacenters. */
  readonly gatewayJoin: readonly string[]
}

/** An exit that the rig did not cause. */
export interface UnaskedEnd {
  readonly host: string
  readonly how: string
  readonly atMs: number
}

/** One host process. It is restarted when it ends, as systemd or Kubernetes would do. */
export class ChaosHost {
  readonly place: HostPlace
  readonly unaskedEnds: UnaskedEnd[] = []
  #links: HostLinks
  #isLeaving = false
  #hasLeft = false
  #child: ChildProcess | undefined
  #shouldRun = false
  #isExitExpected = false
  #frozen: number[] = []
  #freezes = 0
  #restartAfterMs = restartDelayMs
  #starts = 0
  #timer: NodeJS.Timeout | undefined

  constructor(place: HostPlace, links: HostLinks) {
    this.place = place
    this.#links = links
  }

  get name(): string {
    return this.place.name
  }

  get http(): string {
    return `${this.caFile === undefined ? 'http' : 'https'}://${this.place.address}:${this.place.httpPort}`
  }

  /** The authority that clients have to trust; undefined: no TLS. */
  get caFile(): string | undefined {
    return tlsFlagsOf(this.place)['tls-ca']
  }

  get nats(): string {
    return `nats://${this.place.address}:${this.place.natsPort}`
  }

  get pid(): number | undefined {
    return isRunning(this.#child) ? this.#child?.pid : undefined
  }

  get isFrozen(): boolean {
    return this.#frozen.length > 0
  }

  /** Changes with every start, and each time its processes are frozen. */
  get life(): string {
    return `${this.#starts} ${this.#freezes}`
  }

  get starts(): number {
    return this.#starts
  }

  /** Whether it was told to leave, and its process has ended for good. */
  get hasLeft(): boolean {
    return this.#hasLeft
  }

  get route(): string {
    return routeOf(this.place)
  }

  /** Call when the host is told to leave. It may then end by itself with a status that says so, and is not restarted. */
  mayLeave(): void {
    this.#isLeaving = true
  }

  /**
   * Starts the host with an empty directory, as a new host. It must not be running.
   * @param join route addresses of members
   */
  startAsNew(join: readonly string[]): void {
    if (isRunning(this.#child)) throw new Error(`${this.name} is running: stop it before it joins as a new host`)
    rmSync(this.place.data, { recursive: true, force: true })
    this.#links = { ...this.#links, join }
    this.#isLeaving = false
    this.#hasLeft = false
    this.up()
  }

  /** Starts the host, and restarts it whenever it ends, until `down`. */
  up(): void {
    this.#shouldRun = true
    if (!isRunning(this.#child) && this.#timer === undefined) this.#launch()
  }

  /** Sets its links from the next start on. */
  link(links: HostLinks): void {
    this.#links = links
  }

  /** Stops the host, and does not restart it. */
  async down(signal: 'SIGTERM' | 'SIGKILL' = 'SIGTERM'): Promise<void> {
    this.#shouldRun = false
    clearTimeout(this.#timer)
    this.#timer = undefined
    this.thaw()
    this.#isExitExpected = true
    await endProcess(this.#child, signal)
    // Its nats-server ends a moment later.
    await until(`all of ${this.name} has ended`, () => processesWith(this.place.data).length === 0, endMsMax)
  }

  /** Kills the host. It is restarted after the given time. */
  kill(restartAfterMs = restartDelayMs): void {
    this.#restartAfterMs = restartAfterMs
    this.#isExitExpected = true
    this.#child?.kill('SIGKILL')
    this.thaw()
  }

  /** @returns false if there is no nats-server at the moment */
  killNats(): boolean {
    const pid = this.natsPid()
    if (pid !== undefined) signal(pid, 'SIGKILL')
    return pid !== undefined
  }

  /** Freezes its processes, like an overloaded machine. */
  freeze(what: 'host' | 'nats' | 'both'): void {
    this.#freezes++
    const pids = [what === 'nats' ? undefined : this.pid, what === 'host' ? undefined : this.natsPid()]
    for (const pid of pids) {
      if (pid === undefined) continue
      this.#frozen.push(pid)
      signal(pid, 'SIGSTOP')
    }
  }

  thaw(): void {
    for (const pid of this.#frozen.splice(0)) signal(pid, 'SIGCONT')
  }

  inject(message: FaultMessage): void {
    if (isRunning(this.#child)) this.#child?.send(message, () => {})
  }

  natsPid(): number | undefined {
    const { pid } = this
    return pid === undefined ? undefined : childrenOf(pid).find(child => /nats-server/.test(child.command))?.pid
  }

  /** JSON from a path of its HTTP door. @throws {Error} it does not answer, or not with status 200 */
  async ask<T>(path: string, timeoutMs = 2_000): Promise<T> {
    return JSON.parse(await this.text(path, timeoutMs)) as T
  }

  /** @returns a function that sums all series of a metric */
  async metrics(): Promise<(name: string) => number> {
    // The first request loads a library, which takes seconds on a busy machine.
    const text = await this.text('/metrics', 15_000)
    return name => {
      let total = 0
      for (const [, value] of text.matchAll(new RegExp(`^carillon_${name}(?:\\{[^}]*\\})? (\\S+)$`, 'gm'))) total += Number(value)
      return total
    }
  }

  async text(path: string, timeoutMs = 2_000): Promise<string> {
    const { status, text } = await download(this.http + path, this.caFile, AbortSignal.timeout(timeoutMs))
    if (status !== 200) throw new Error(`${path} of ${this.name}: ${status} ${text}`)
    return text
  }

  #launch(): void {
    const { name, dc, bind, linksPort, gatewayPort, environment, hostProgram = carillonPath } = this.place
    const { join, gatewayJoin } = this.#links
    const { program, args } = this.place.command(process.execPath, [hostProgram])
    const log = openSync(this.place.logFile, 'a')
    const child = launchHost(this.place, {
      join,
      flags: {
        bind,
        'links-port': linksPort,
        ...this.place.flags,
        ...tlsFlagsOf(this.place),
        'log-level': 'info',
        ...(gatewayPort === 0 ? {} : { dc, 'gateway-port': gatewayPort }),
        ...(gatewayJoin.length === 0 ? {} : { 'gateway-join': gatewayJoin.join(',') })
      },
      environment: { ...inheritedEnvironment(), CARILLON_FAULTS: 'on', ...environment },
      output: log,
      command: [program, ...args]
    })
    closeSync(log)
    this.#child = child
    this.#isExitExpected = false
    this.#starts++
    child.once('error', error => this.unaskedEnds.push({ host: name, how: error.message, atMs: performance.now() }))
    child.once('exit', (code, signal) => this.#ended(`${signal ?? code}`))
  }

  #ended(how: string): void {
    if (this.#isLeaving && leftStatuses.includes(how)) {
      this.#shouldRun = false
      this.#hasLeft = true
      return
    }
    if (!this.#isExitExpected) this.unaskedEnds.push({ host: this.name, how, atMs: performance.now() })
    if (!this.#shouldRun) return
    this.#timer = setTimeout(() => {
      this.#timer = undefined
      if (this.#shouldRun) this.#launch()
    }, this.#restartAfterMs)
    this.#restartAfterMs = restartDelayMs
  }
}

/** Address at which other hosts' nats-servers reach this one's. */
export function routeOf({ address, routePort }: HostPlace): string {
  return `${address}:${routePort}`
}

function tlsFlagsOf({ certificates, address }: HostPlace): Readonly<Record<string, string>> {
  if (certificates === undefined) return {}
  const file = (name: string): string => joinPath(certificates, `${name}.pem`)
  return { 'tls-ca': file('ca'), 'tls-cert': file(address), 'tls-key': file(`${address}-key`) }
}

/** `fetch` cannot be told to trust an authority. */
async function download(url: string, caFile: string | undefined, signal: AbortSignal): Promise<{ status: number; text: string }> {
  if (caFile === undefined) {
    const response = await fetch(url, { signal })
    return { status: response.status, text: await response.text() }
  }
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    get(url, { ca: readFileSync(caFile), signal }, resolve).on('error', reject)
  })
  return { status: response.statusCode!, text: await textOfStream(response) }
}

function signal(pid: number, name: NodeJS.Signals): void {
  try {
    process.kill(pid, name)
  } catch {
    // The process has already ended.
  }
}

function childrenOf(parent: number): { pid: number; command: string }[] {
  const pids = read(`/proc/${parent}/task/${parent}/children`).trim().split(' ')
  return pids.filter(pid => pid !== '').map(pid => ({ pid: Number(pid), command: read(`/proc/${pid}/cmdline`) }))
}

function read(path: string): string {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    return ''
  }
}
