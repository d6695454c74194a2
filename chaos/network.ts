import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { run } from './shell.ts'

/** As `from` of a cut: this process, in which all clients run. */
export const clientsSide = 254
const switchAddress = addressOf(clientsSide)
/** HTB classes of each switch port: 1:1 forwards packets, and 1:2 has no room for any. */
const dropClass = '1:2'

/** Loss of packets from one host to another: all, or every 2^k-th. */
export type Loss = 'all' | 2 | 4 | 8 | 16

/** One cause of loss from one host to another. Several may overlap. */
export interface Cut {
  readonly from: number
  readonly to: number
  readonly loss: Loss
  /** Only affect direct links between threads, in either direction. The nats-servers still reach each other. */
  readonly isDirect?: boolean
}

/** Port on which every host's data thread accepts direct links. */
export const linksPort = 7_520
/** Matches that port and the next 15, which further data threads use. */
const linksMask = '0xfff0'
/** Filters of direct links come after those of whole hosts. */
const directPriority = 100

/**
 * A network with one namespace for each host, and a switch between them. This process runs at the switch, so clients reach every
 * host, whatever is cut between hosts.
 *
 * Without TLS, a host may only listen on loopback addresses. So here 127.77.0.n belongs to a veth instead of `lo`
 * (`route_localnet`), and each host's /etc/hosts maps `localhost` to its own address. Packets between hosts cross real devices.
 * Packets are dropped on their way from the switch to the receiver, by an HTB class without room. The sender does not notice, and
 * each direction of each pair can be cut separately.
 */
export class Network {
  readonly #hosts: number
  readonly #directory: string
  readonly #cuts = new Set<Cut>()
  readonly #applied = new Map<string, Loss>()
  #work: Promise<void> = Promise.resolve()

  private constructor(hosts: number, directory: string) {
    this.#hosts = hosts
    this.#directory = directory
  }

  /** This process needs its own network and mount namespaces. @param hosts number of hosts; they are numbered from 1 */
  static async create(hosts: number, directory: string): Promise<Network> {
    mkdirSync('/run/netns', { recursive: true })
    await run('mount', '-t', 'tmpfs', 'none', '/run/netns')
    await loopbackOfOneAddress([])
    await run('ip', 'link', 'add', 'switch', 'type', 'bridge')
    await run('ip', 'addr', 'add', `${switchAddress}/24`, 'dev', 'switch')
    await run('ip', 'link', 'set', 'switch', 'up')
    for (let host = 1; host <= hosts; host++) await plugIn(host, directory)
    return new Network(hosts, directory)
  }

  addressOf(host: number): string {
    return addressOf(host)
  }

  /** The command line that runs a program as the host: in its network, and with its own `localhost`. The process keeps its id. */
  asHost(host: number, program: string, args: readonly string[]): { program: string; args: string[] } {
    const script = 'mount --bind "$0" /etc/hosts && exec "$@"'
    const hostsFile = join(this.#directory, `hosts-${host}`)
    return {
      program: 'nsenter',
      args: [
        `--net=/run/netns/${nameOf(host)}`,
        ...['unshare', '--mount', '--propagation', 'slave'],
        ...['sh', '-c', script, hostsFile, program, ...args]
      ]
    }
  }

  /** Gives a device to a host, which then reaches these other hosts through it. Cuts at the switch no longer affect that way. */
  async divert(host: number, others: readonly number[], device: string): Promise<void> {
    const name = nameOf(host)
    await run('ip', 'link', 'set', device, 'netns', name)
    await run('ip', '-n', name, 'addr', 'add', `${addressOf(host)}/32`, 'dev', device)
    await run('ip', '-n', name, 'link', 'set', device, 'up')
    for (const other of others)
      await run('ip', '-n', name, 'route', 'add', addressOf(other), 'dev', device, 'src', addressOf(host))
  }

  /** Drops packets until `reconnect` removes the cuts. */
  async cut(cuts: readonly Cut[]): Promise<void> {
    for (const cut of cuts) this.#cuts.add(cut)
    await this.#apply()
  }

  async reconnect(cuts: readonly Cut[]): Promise<void> {
    for (const cut of cuts) this.#cuts.delete(cut)
    await this.#apply()
  }

  async reconnectAll(): Promise<void> {
    this.#cuts.clear()
    await this.#apply()
  }

  #apply(): Promise<void> {
    this.#work = this.#work.then(() => this.#applyNow())
    return this.#work
  }

  async #applyNow(): Promise<void> {
    for (let to = 1; to <= this.#hosts; to++) {
      await this.#filter(clientsSide, to, false)
      for (let from = 1; from <= this.#hosts; from++) {
        if (from === to) continue
        await this.#filter(from, to, false)
        await this.#filter(from, to, true)
      }
    }
  }

  async #filter(from: number, to: number, isDirect: boolean): Promise<void> {
    const cuts = [...this.#cuts].filter(cut => cut.from === from && cut.to === to && (cut.isDirect === true) === isDirect)
    const wanted = strongest(cuts)
    const name = `${from}>${to}${isDirect ? ' direct' : ''}`
    const now = this.#applied.get(name)
    if (wanted === now) return
    const priority = isDirect ? directPriority + from : from
    const place = ['dev', `port${to}`, 'parent', '1:', 'protocol', 'ip', 'prio', String(priority)]
    if (now !== undefined) await run('tc', 'filter', 'del', ...place)
    if (wanted === undefined) {
      this.#applied.delete(name)
      return
    }
    // Matches on the packet's id, which increases by one with each packet, so one in 2^k matches.
    const some = wanted === 'all' ? '' : `match u16 0 0x${(wanted - 1).toString(16)} at 4`
    // Either host may have opened the connection.
    const ports = isDirect ? ['dport', 'sport'].map(end => `match ip ${end} ${linksPort} ${linksMask}`) : ['']
    for (const port of ports) {
      const match = `u32 match ip src ${addressOf(from)}/32 ${port} ${some} flowid ${dropClass}`
      await run('tc', 'filter', 'add', ...place, ...match.split(/ +/))
    }
    this.#applied.set(name, wanted)
  }
}

function strongest(cuts: readonly Cut[]): Loss | undefined {
  if (cuts.some(cut => cut.loss === 'all')) return 'all'
  const some = cuts.flatMap(({ loss }) => (loss === 'all' ? [] : [loss]))
  return some.length === 0 ? undefined : (Math.min(...some) as Loss)
}

function addressOf(host: number): string {
  return `127.77.0.${host}`
}

function nameOf(host: number): string {
  return `host-${host}`
}

/** @param prefix command that runs another one in the right namespace */
async function loopbackOfOneAddress(prefix: readonly string[]): Promise<void> {
  const script =
    'sysctl -qw net.ipv4.conf.all.route_localnet=1 && ip link set lo up && ip addr del 127.0.0.1/8 dev lo && ip addr add 127.0.0.1/32 dev lo'
  const [program, ...args] = [...prefix, 'sh', '-c', script]
  await run(program, ...args)
}

async function plugIn(host: number, directory: string): Promise<void> {
  const [name, port] = [nameOf(host), `port${host}`]
  await run('ip', 'netns', 'add', name)
  await run('ip', 'link', 'add', port, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', name)
  await run('ip', 'link', 'set', port, 'master', 'switch', 'up')
  await loopbackOfOneAddress(['ip', 'netns', 'exec', name])
  await run('ip', '-n', name, 'addr', 'add', `${addressOf(host)}/24`, 'dev', 'eth0')
  await run('ip', '-n', name, 'link', 'set', 'eth0', 'up')
  await run('tc', 'qdisc', 'add', 'dev', port, 'root', 'handle', '1:', 'htb', 'default', '1')
  await run('tc', ...`class add dev ${port} parent 1: classid 1:1 htb rate 100gbit quantum 60000`.split(' '))
  await run('tc', ...`class add dev ${port} parent 1: classid ${dropClass} htb rate 8bit quantum 1500`.split(' '))
  await run('tc', ...`qdisc add dev ${port} parent ${dropClass} handle 2: bfifo limit 1`.split(' '))
  writeFileSync(join(directory, `hosts-${host}`), `${addressOf(host)} localhost ${name}\n`)
}
