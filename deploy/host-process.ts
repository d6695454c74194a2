import { type ChildProcess, spawn } from 'node:child_process'
import { fileURLToPath } from 'node:url'

/** Path of the `carillon` command of this build. */
export const carillonPath = fileURLToPath(new URL('./carillon.js', import.meta.url))

/** Someone may be waiting after Ctrl-C, and a kill loses no acknowledged write. */
const stopMsMax = 30_000

/** What tells a host from the others on its machine. */
export interface HostSite {
  readonly name: string
  readonly data: string
  readonly httpPort: number
  readonly natsPort: number
  readonly routePort: number
  readonly monitorPort: number
}

export interface HostLaunch {
  /** Route addresses of other hosts; if there are none, the host founds a cluster. */
  readonly join: readonly string[]
  /** Further settings, by flag. */
  readonly flags: Readonly<Record<string, string | number>>
  readonly environment: NodeJS.ProcessEnv
  /** Descriptor for its output. Default: that of this process. */
  readonly output?: number
  /** The words before `host`. Default: this Node, with the command of this build. */
  readonly command?: readonly string[]
}

/** Ports of host `number` of a local cluster. */
export function portsAt(basePort: number, number: number) {
  const port = basePort + number
  return { httpPort: port, natsPort: port + 350, routePort: port + 550, monitorPort: port + 750, gatewayPort: port + 850 }
}

/** Starts a host in its own process, which ends when this one does. */
export function launchHost(site: HostSite, launch: HostLaunch): ChildProcess {
  const { join, environment, output = 'inherit', command = [process.execPath, carillonPath] } = launch
  const flags = {
    name: site.name,
    data: site.data,
    'http-port': site.httpPort,
    'nats-port': site.natsPort,
    'route-port': site.routePort,
    'monitor-port': site.monitorPort,
    'log-format': 'text',
    ...launch.flags,
    ...(join.length === 0 ? {} : { join: join.join(',') })
  }
  const words = Object.entries(flags).flatMap(([name, value]) => [`--${name}`, String(value)])
  return spawn(command[0]!, [...command.slice(1), 'host', ...words], {
    // In its own process group, because Ctrl-C should only reach this process, which then stops the hosts cleanly.
    detached: true,
    // Over this channel, a host notices that this process has ended.
    stdio: ['ignore', output, output, 'ipc'],
    env: environment
  })
}

export function isRunning(child: ChildProcess | undefined): boolean {
  return child !== undefined && child.exitCode === null && child.signalCode === null
}

/** Sends a signal and waits for the exit. Kills the process if it does not end in time. */
export async function endProcess(child: ChildProcess | undefined, signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
  if (child === undefined || !isRunning(child)) return
  const force = setTimeout(() => child.kill('SIGKILL'), stopMsMax)
  const ended = new Promise(resolve => child.once('exit', resolve))
  child.kill(signal)
  await ended
  clearTimeout(force)
}
