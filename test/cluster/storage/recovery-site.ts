import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { inheritedEnvironment } from '../../../bench/targets/processes.ts'
import { carillonPath, endProcess, isRunning, portsAt } from '../../../deploy/host-process.ts'
import type { ClusterShown } from '../../../ops/cluster/cluster.ts'
import { ask, freeBasePort, temporaryDirectory } from '../cluster-rig.ts'

export const stepMsMax = 120_000
const hostNumbers = [1, 2, 3, 4, 5]
const hostCommand = /^carillon host --config host-(\d)\.yaml/

/** A directory with the files that docs/recovery.md assumes, so that its commands run there unchanged. */
export class RecoverySite {
  /** Further variables for commands. */
  readonly variables: Record<string, string> = {}
  /** Hosts that run another build than this one, with the path of its program. */
  readonly programs = new Map<number, string>()
  readonly #directory: string
  readonly #basePort: number
  readonly #hosts = new Map<number, ChildProcess>()
  readonly #outputs = new Map<ChildProcess, string>()

  static async start(t: Test, hosts: number): Promise<RecoverySite> {
    const site = new RecoverySite(temporaryDirectory(t), await freeBasePort())
    t.teardown(() => Promise.all([...site.#outputs.keys()].map(killGroup)))
    await site.found(hosts)
    return site
  }

  private constructor(directory: string, basePort: number) {
    this.#directory = directory
    this.#basePort = basePort
    for (const host of hostNumbers) {
      const ports = portsAt(basePort, host)
      const settings = {
        name: `host-${host}`,
        threads: 1,
        partitions: 8,
        join: hostNumbers.slice(0, host - 1).map(other => `127.0.0.1:${portsAt(basePort, other).routePort}`),
        http: { port: ports.httpPort },
        nats: { port: ports.natsPort },
        route: { port: ports.routePort },
        monitor: { port: ports.monitorPort },
        log: { format: 'text' }
      }
      writeFileSync(join(directory, `host-${host}.yaml`), JSON.stringify(settings))
    }
  }

  /** NATS addresses of the running hosts. */
  get servers(): string {
    return [...this.#hosts.keys()].map(host => `nats://127.0.0.1:${portsAt(this.#basePort, host).natsPort}`).join()
  }

  /** HTTP ports of the running hosts. */
  get httpPorts(): number[] {
    return [...this.#hosts.keys()].map(host => portsAt(this.#basePort, host).httpPort)
  }

  async found(hosts: number): Promise<void> {
    for (const host of hostNumbers.slice(0, hosts)) await this.launch(host)
    await this.allUp()
  }

  async launch(host: number, flags = ''): Promise<void> {
    await this.run(`carillon host --config host-${host}.yaml ${flags}`)
  }

  /** Runs a line in a shell. A host stays in the background; other commands first wait until the running hosts list each other. */
  async run(line: string): Promise<string> {
    const host = hostCommand.exec(line)?.[1]
    if (host !== undefined) {
      this.#hosts.set(Number(host), this.#spawn(line))
      return ''
    }
    await this.#untilAllSee('each other', states => [...this.#hosts.keys()].every(each => states.has(`host-${each}`)))
    return this.endsWith(0, line)
  }

  /** @returns the command's output @throws if it ends with another status */
  async endsWith(status: number, line: string): Promise<string> {
    const child = this.#spawn(line)
    const timer = setTimeout(() => void killGroup(child), stepMsMax)
    await once(child, 'close')
    clearTimeout(timer)
    const output = this.#outputs.get(child)!
    if (child.exitCode !== status) throw new Error(`${line} ended with ${child.exitCode ?? child.signalCode}: ${output}`)
    return output
  }

  /** Kills hosts with their nats-servers, and waits until the others consider them down. */
  async kill(...hosts: number[]): Promise<void> {
    await Promise.all(hosts.map(host => killGroup(this.#hosts.get(host)!)))
    for (const host of hosts) this.#hosts.delete(host)
    await this.untilDown(...hosts)
  }

  /** Freezes a host with its nats-server. Once the others consider it down, `meanwhile` runs. */
  async whileFrozen(host: number, meanwhile: () => Promise<void>): Promise<void> {
    const child = this.#hosts.get(host)!
    process.kill(-child.pid!, 'SIGSTOP')
    this.#hosts.delete(host)
    await this.untilDown(host)
    await meanwhile()
    this.#hosts.set(host, child)
    process.kill(-child.pid!, 'SIGCONT')
  }

  async stop(host: number): Promise<void> {
    await endProcess(this.#hosts.get(host))
    this.#hosts.delete(host)
  }

  /** What the host has logged since its start. */
  outputOf(host: number): string {
    return this.#outputs.get(this.#hosts.get(host)!)!
  }

  untilLogged(host: number, text: string): Promise<unknown> {
    return until(`host-${host} logs: ${text}`, () => this.outputOf(host).includes(text), stepMsMax)
  }

  untilDown(...hosts: number[]): Promise<void> {
    return this.#untilAllSee(`${hosts.join()} down`, states => hosts.every(host => states.get(`host-${host}`) === 'down'))
  }

  /** Waits until the running hosts are up, and the cluster has no other members. */
  allUp(): Promise<void> {
    return this.#untilAllSee('only hosts that are up', states => {
      const members = [...states.values()].filter(state => state !== 'removed' && state !== 'left')
      return members.length === this.#hosts.size && members.every(state => state === 'up')
    })
  }

  async #untilAllSee(what: string, holds: (states: ReadonlyMap<string, string>) => boolean): Promise<void> {
    let views: Map<string, string>[] = []
    const allSee = async (): Promise<boolean> => {
      for (const [host, child] of this.#hosts) if (!isRunning(child)) throw new Error(`host-${host} has ended`)
      views = await Promise.all(this.httpPorts.map(statesAt))
      return views.every(holds)
    }
    await until(`the hosts see ${what}`, allSee, stepMsMax).catch((error: Error) => {
      const logs = [...this.#hosts.values()].map(child => this.#outputs.get(child)!.slice(-2_000))
      throw new Error([error.message, ...views.map(view => [...view].join(' ')), ...logs].join('\n'))
    })
  }

  #spawn(line: string): ChildProcess {
    const isHost = hostCommand.test(line)
    const program = this.programs.get(Number(hostCommand.exec(line)?.[1])) ?? carillonPath
    const connection = isHost ? { CARILLON_TEST_HASTE: 'on' } : { CARILLON_SERVERS: this.servers }
    const child = spawn('sh', ['-ec', `carillon() { exec "$NODE" "$PROGRAM" "$@"; }; ${line}`], {
      cwd: this.#directory,
      env: { ...inheritedEnvironment(), ...this.variables, ...connection, NODE: process.execPath, PROGRAM: program },
      detached: true,
      // Over the channel, a host notices that this process has ended.
      stdio: ['ignore', 'pipe', 'pipe', isHost ? 'ipc' : 'ignore']
    })
    this.#outputs.set(child, '')
    for (const stream of [child.stdout!, child.stderr!])
      stream.setEncoding('utf8').on('data', (text: string) => this.#outputs.set(child, this.#outputs.get(child) + text))
    return child
  }
}

/** The members that a host lists; none while it starts. */
async function statesAt(port: number): Promise<Map<string, string>> {
  const reply = await ask<Partial<ClusterShown>>(port, '/api/v1/cluster').catch(() => undefined)
  return new Map(reply?.hosts?.map(({ name, state }) => [name, state]))
}

async function killGroup(child: ChildProcess): Promise<void> {
  if (!isRunning(child)) return
  process.kill(-child.pid!, 'SIGKILL')
  await once(child, 'exit')
}
