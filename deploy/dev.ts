import type { ChildProcess } from 'node:child_process'
import { existsSync, renameSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { setTimeout as wait } from 'node:timers/promises'
import { restartWindow } from '../model/restart-window.ts'
import { systemClock } from '../runtime/time/system-clock.ts'
import { isGone } from '../model/membership/membership.ts'
import { patience } from '../model/patience.ts'
import { clusterFileIn } from './disk/cluster-file.ts'
import { prepareData } from './disk/data-room.ts'
import { type DevProgress, tellProgress } from './dev-progress.ts'
import { pathSettings } from './configuration/configuration-security.ts'
import { settings } from './configuration/configuration-schema.ts'
import { askHost } from './machine/host-question.ts'
import { dataThreadsOf, linkPortsOf } from './disk/host-room.ts'
import { carillonPath, endProcess, type HostSite, launchHost, portsAt } from './host-process.ts'
import { watchLauncher } from './machine/launcher-watch.ts'
import { portProblem, type WantedPort } from './machine/port-check.ts'
import { isScaleRequest, type ScaleRequest } from './scale/local-actuator.ts'

export interface DevOptions {
  /** Number of hosts in each datacenter. */
  readonly hosts: number
  /** Number of datacenters, each with `hosts` hosts and its own ring: `dc1`, `dc2`, … Default 1. */
  readonly datacenters?: number
  readonly data: string
  /**
   * Host n uses HTTP on base + n, NATS on base + 350 + n, routes on base + 550 + n, the monitor on base + 750 + n, the gateway on
   * base + 850 + n.
   */
  readonly basePort: number
  /** Port of the first host's first data thread; all other data threads follow. Default 0: any free ports. */
  readonly linksPort?: number
  /** Data threads of each host; 0: as many as suit this machine. */
  readonly threads: number
  /** Token that every client has to send; '' for none. */
  readonly token: string
  readonly logLevel: string
  /** Limits between which hosts are added and removed automatically; undefined: the number is fixed. */
  readonly autoscale?: { readonly min: number; readonly max: number } | undefined
  /** Further settings of the hosts, by flag. */
  readonly settings?: Readonly<Record<string, string | number>> | undefined
  /** Called with each line for people. */
  readonly say: (line: string) => void
}

/** `DevOptions` as the caller gives them. Omitted ones get defaults that suit several hosts on one machine. */
export type DevGiven = Pick<DevOptions, 'hosts' | 'data' | 'basePort' | 'token'> & Partial<DevOptions>

export interface DevHost extends HostSite {
  /** 0 if there is only one datacenter. */
  readonly gatewayPort: number
  readonly dc: string
}

const readyPollMs = 100
const askMsMax = 1_000
const restartsMax = 20
const restartsPeriodMs = 60_000
const restartDelayMs = 500

export function devHosts(options: Pick<DevOptions, 'hosts' | 'data' | 'basePort' | 'datacenters'>): DevHost[] {
  const { hosts, data, basePort, datacenters = 1 } = options
  return Array.from({ length: hosts * datacenters }, (_, index) => {
    const n = index + 1
    return {
      name: `host-${n}`,
      ...portsAt(basePort, n),
      ...(datacenters === 1 ? { gatewayPort: 0 } : {}),
      dc: `dc${1 + Math.floor(index / hosts)}`,
      data: resolve(join(data, `host-${n}`))
    }
  })
}

/** A cluster of hosts on this machine, one process each. Hosts that crash are restarted, as systemd or Kubernetes would do. */
export class DevCluster {
  /** All places for hosts, whether in use or reserved for the autoscaler. */
  readonly #places: readonly DevHost[]
  readonly #options: DevOptions
  #hosts: readonly DevHost[]
  readonly #processes = new Map<string, ChildProcess>()
  readonly #unwanted = new Set<string>()
  #isStopping = false
  /** Why a host ended before it was ready for the first time. */
  #startFailure: string | undefined
  #isReady = false

  constructor(options: DevOptions) {
    this.#options = options
    const { hosts, autoscale } = options
    this.#places = devHosts({ ...options, hosts: Math.max(hosts, autoscale?.max ?? 0) })
    const first = autoscale === undefined ? this.#places : this.#places.slice(0, hosts)
    // After a restart, hosts that the autoscaler had added are still members.
    const later = this.#places.slice(first.length).filter(place => isMember(place))
    this.#hosts = [...first, ...later]
  }

  /** The hosts that should currently run. */
  get hosts(): readonly DevHost[] {
    return this.#hosts
  }

  get servers(): string[] {
    return this.hosts.map(host => `nats://127.0.0.1:${host.natsPort}`)
  }

  /** Port of the host's first data thread; 0 if it is not fixed. */
  linksPortOf(host: DevHost): number {
    const { linksPort = 0 } = this.#options
    return linksPort === 0 ? 0 : linksPort + this.#places.indexOf(host) * dataThreadsOf(this.#options)
  }

  /** The process that currently runs the host. */
  processOf(name: string): ChildProcess | undefined {
    return this.#processes.get(name)
  }

  /**
   * Starts all hosts, and waits until each sees a quorum.
   * @param launched called once all checks have passed and the hosts are starting
   * @throws {Error} a port is taken, or a host does not become ready
   */
  async start(launched: () => void = () => {}): Promise<void> {
    const taken = await portProblem(this.hosts.flatMap(portsOf))
    if (taken !== undefined) throw new Error(`${taken}: stop the program that uses it, or choose other ports with --base-port`)
    await this.#checkLinkPorts()
    const full = this.hosts.filter(({ data }) => prepareData(data))
    if (full.length > 0)
      this.#options.say(`the disk of ${full[0]!.data} is full: writes will be refused until you free some space`)
    if (this.#isStopping) return
    for (const host of this.hosts) this.#launch(host)
    launched()
    const deadlineMs = systemClock.now() + patience.startMs
    const names = this.hosts.map(host => host.name)
    const { token } = this.#options
    // The list of hosts costs them more, so it is only requested when all are ready.
    const checks = [
      ...this.hosts.map(host => ({ host, check: () => isReady(host, token) })),
      ...this.hosts.map(host => ({ host, check: () => listsAll(host, names, this.#processes.get(host.name)?.pid, token) }))
    ]
    for (const { host, check } of checks) {
      while (!(await check().catch(() => false))) {
        if (this.#isStopping) return
        if (this.#startFailure !== undefined) throw new Error(this.#startFailure)
        if (systemClock.now() > deadlineMs)
          throw new Error(`${host.name} is not ready after ${patience.startMs / 1000} s: see its log above`)
        await wait(readyPollMs)
      }
    }
    this.#isReady = true
  }

  async #checkLinkPorts(): Promise<void> {
    const { threads } = this.#options
    const links = this.#places.flatMap(host =>
      linkPortsOf({ linksPort: this.linksPortOf(host), threads }, thread => `data thread ${thread} of ${host.name}`)
    )
    const shared = this.#places.flatMap(portsOf).find(({ port }) => links.some(link => link.port === port))
    const problem = shared === undefined ? await portProblem(links) : `port ${shared.port} is needed for ${shared.use}`
    if (problem !== undefined) throw new Error(`${problem}: choose other ports with --links-port`)
  }

  /** Sends SIGTERM to all hosts, and kills those that do not end in time. */
  async stop(): Promise<void> {
    this.#isStopping = true
    await this.stopHosts(this.hosts.map(host => host.name))
  }

  /** Stops some hosts cleanly, and does not restart them. */
  async stopHosts(names: readonly string[]): Promise<void> {
    for (const name of names) this.#unwanted.add(name)
    await Promise.all(names.map(name => endProcess(this.#processes.get(name))))
  }

  /** Handles a request of a host's autoscaler. A host that leaves ends by itself; new hosts are started here. */
  #scale({ hosts, zones = [] }: ScaleRequest): void {
    while (!this.#isStopping && this.#hosts.length < hosts) {
      const place = this.#places.find(each => !this.#hosts.includes(each))
      if (place === undefined)
        return this.#options.say(`the autoscaler requested ${hosts} hosts, but the limit is ${this.#places.length}`)
      if (hasLeft(place)) renameSync(place.data, freeName(`${place.data}.left`))
      this.#options.say(`starting ${place.name}, because the autoscaler requested ${hosts} hosts`)
      const zone = zones.at(this.#hosts.length - hosts)
      this.#hosts = [...this.#hosts, place]
      this.#unwanted.delete(place.name)
      this.#launch(place, zone)
    }
  }

  #launch(host: DevHost, zone?: string): void {
    const window = restartWindow(restartsMax, restartsPeriodMs)
    const { token, threads, logLevel, autoscale, settings } = this.#options
    const others = this.hosts.filter(other => other.name !== host.name && other.dc === host.dc)
    // The first host creates the cluster. The others join any peer that answers.
    const isFirst = host === this.#places.find(other => other.dc === host.dc)
    const remote = this.hosts.filter(other => other.dc !== host.dc)
    const flags = {
      // Without this flag, all hosts would read the same port from the environment or the configuration file.
      ...(this.linksPortOf(host) === 0 ? {} : { 'links-port': this.linksPortOf(host) }),
      // Only the first host can listen on a port for operations from there.
      ...(host === this.#places[0] ? {} : { 'ops-port': 0 }),
      // The ports of the links were planned for this number.
      threads: dataThreadsOf({ threads }),
      'founding-hosts': this.#options.hosts,
      'log-level': logLevel,
      ...(zone === undefined ? {} : { zone }),
      ...(autoscale === undefined
        ? {}
        : {
            autoscale: 'local',
            'autoscale-hosts-min': autoscale.min,
            'autoscale-hosts-max': autoscale.max,
            // All hosts share one disk, so another host would not add space.
            'autoscale-disk': 0
          }),
      ...(remote.length === 0 ? {} : { dc: host.dc, 'gateway-port': host.gatewayPort }),
      ...gatewaysOf(host, isFirst, remote),
      ...settings
    }
    const launch = (): void => {
      const child = launchHost(host, {
        join: isFirst ? [] : others.map(other => `127.0.0.1:${other.routePort}`),
        flags,
        // Use the given token. The environment may hold one for clients of another cluster.
        environment: { ...process.env, ...noFiles, CARILLON_TOKEN: token },
        command: [process.execPath, ...process.execArgv, carillonPath]
      })
      this.#processes.set(host.name, child)
      child.on('message', message => isScaleRequest(message) && this.#scale(message))
      child.once('exit', (code, signal) => {
        if (this.#unwanted.has(host.name)) return
        if (!this.#isReady) {
          this.#startFailure ??= `${host.name} exited (${signal ?? code}) before the cluster was ready: see its messages above`
          return
        }
        if (code === 0 && hasLeft(host)) {
          this.#unwanted.add(host.name)
          this.#hosts = this.#hosts.filter(each => each !== host)
          return this.#options.say(`${host.name} has left the cluster; its data stays in ${host.data}`)
        }
        this.#options.say(`${host.name} exited (${signal ?? code}); restarting it`)
        if (window.record(systemClock.now()) === 'restart')
          setTimeout(() => !this.#unwanted.has(host.name) && launch(), restartDelayMs)
        else this.#options.say(`${host.name} exited ${restartsMax} times within a minute and will not be restarted again`)
      })
    }
    launch()
  }
}

/** The local cluster uses no files with secrets or certificates. */
const noFiles = Object.fromEntries(
  settings.filter(({ name }) => pathSettings.some(each => each === name)).map(({ variable }) => [variable, ''])
)

/** Whether the host has left the cluster. Any other host is restarted, even after a clean exit. */
function hasLeft({ name, data }: DevHost): boolean {
  const rows =
    clusterFileIn(data)
      .load()
      ?.members.filter(member => member.name === name) ?? []
  return rows.some(({ state, isHealed }) => state === 'left' && isHealed !== true) && rows.every(({ state }) => isGone(state))
}

/** Whether the host was a member when it was stopped, and has not left. */
function isMember(host: DevHost): boolean {
  return clusterFileIn(host.data).load() !== undefined && !hasLeft(host)
}

/** An unused path for the data of a host that left. The data is kept there, to make room for the next host. */
function freeName(path: string): string {
  let number = 1
  while (existsSync(`${path}-${number}`)) number++
  return `${path}-${number}`
}

/** The `gateway-join` flag of a host. The very first host needs none: it creates the cluster, and the others join it. */
function gatewaysOf({ dc }: DevHost, isFirst: boolean, remote: readonly DevHost[]): Readonly<Record<string, string>> {
  if (remote.length === 0 || (isFirst && remote.every(other => other.dc > dc))) return {}
  return { 'gateway-join': remote.map(other => `${other.dc}@127.0.0.1:${other.gatewayPort}`).join(',') }
}

function portsOf({ name, httpPort, natsPort, routePort, monitorPort, gatewayPort }: DevHost): WantedPort[] {
  return [
    { port: httpPort, use: `HTTP of ${name}` },
    { port: natsPort, use: `NATS of ${name}` },
    { port: routePort, use: `NATS routes of ${name}` },
    { port: monitorPort, use: `NATS monitor of ${name}` },
    ...(gatewayPort === 0 ? [] : [{ port: gatewayPort, use: `NATS gateway of ${name}` }])
  ]
}

async function isReady(host: DevHost, token: string): Promise<boolean> {
  return (await askHost(host.httpPort, '/readyz', token, askMsMax)).status === 200
}

/** Whether the host is ready, and is the process started here: another program's host may answer on the same port. */
async function listsAll(host: DevHost, names: readonly string[], pid: number | undefined, token: string): Promise<boolean> {
  const { hosts } = (await askHost(host.httpPort, '/api/v1/cluster', token, askMsMax)).json as {
    hosts: readonly { name: string; pid: number; state: string }[]
  }
  // All of our hosts also need to be on its ring, because a host that is still joining does not count as a replica.
  const isUp = (name: string): boolean => hosts.some(each => each.name === name && each.state === 'up')
  return names.every(isUp) && hosts.some(each => each.name === host.name && each.pid === pid) && (await isReady(host, token))
}

/**
 * `carillon dev` and `npm start`: runs until a signal arrives.
 * @throws {Error} the cluster did not become ready; everything that was started is stopped
 */
export async function runDev(given: DevGiven): Promise<void> {
  const options: DevOptions = { threads: 1, logLevel: 'warn', say: line => process.stdout.write(`${line}\n`), ...given }
  const cluster = new DevCluster(options)
  const startedMs = systemClock.now()
  let isSignalled = false
  let signal: () => void = () => {}
  const signalled = new Promise<void>(resolve => {
    signal = () => {
      isSignalled = true
      resolve()
    }
  })
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(name, signal)
  const stopWatching = watchLauncher(process.env, signal)
  let progress: DevProgress | undefined
  const launched = (): void => {
    options.say(`Starting ${cluster.hosts.length === 1 ? 'one host' : `${cluster.hosts.length} hosts`} …`)
    progress = tellProgress(() => cluster.hosts, options.token, process.stdout)
  }
  try {
    await Promise.race([cluster.start(launched), signalled]).finally(() => progress?.end())
    if (!isSignalled) printWelcome(cluster, options, systemClock.now() - startedMs)
    await signalled
  } finally {
    stopWatching()
    await cluster.stop()
  }
}

function printWelcome(cluster: DevCluster, { say, data, token, linksPort = 0 }: DevOptions, tookMs: number): void {
  const { hosts } = cluster
  const threadOf = (host: DevHost) => (linksPort === 0 ? '' : `  data thread nats://127.0.0.1:${cluster.linksPortOf(host)}`)
  const [first] = hosts
  if (first === undefined) return
  const what = hosts.length === 1 ? '1 host' : `${hosts.length} hosts`
  say(`Carillon runs: ${what}, ready after ${(tookMs / 1000).toFixed(1)} s, data in ${resolve(data)}`)
  for (const host of hosts)
    say(
      `  ${host.name}${host.gatewayPort === 0 ? '' : `  ${host.dc}`}  API http://127.0.0.1:${host.httpPort}/docs  NATS nats://127.0.0.1:${host.natsPort}${threadOf(host)}`
    )
  say(`Console: http://127.0.0.1:${first.httpPort}/console`)
  const credentials = token === '' ? '' : " -H 'Authorization: Bearer '$CARILLON_DEV_TOKEN"
  say(
    `Try:  curl -X PUT 'localhost:${first.httpPort}/api/v1/store/hello?replace=true'${credentials} -H 'Content-Type: application/json' -d '{"value":"world"}'`
  )
  say('Press Ctrl-C to stop the cluster. Its data is kept.')
}
