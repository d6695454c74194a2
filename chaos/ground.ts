import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { missingProgram } from './shell.ts'

/** What this machine allows. Each member gives the reason why something is not possible, or undefined if it is. */
export interface Ground {
  /** A network namespace for each host, and tc to drop packets between them. */
  readonly network: string | undefined
  /** A file system for each host, which can be filled and lose its power. */
  readonly disks: string | undefined
}

const isolation = ['--net', '--mount', '--pid', '--fork', '--kill-child', '--mount-proc']

/** The command line with which the rig restarts itself, isolated from the machine's network, mounts and processes. */
export function isolated(program: string, args: readonly string[]): { program: string; args: string[] } {
  return { program: 'unshare', args: [...isolation, program, ...args] }
}

/** Call this before the rig isolates itself. */
export function groundOfMachine(): Ground {
  const why = (reason: string): Ground => ({ network: reason, disks: reason })
  if (process.platform !== 'linux') return why('it takes Linux')
  if (process.getuid?.() !== 0) return why('it needs root')
  const missing = missingProgram('unshare', 'nsenter', 'mount')
  if (missing !== undefined) return why(`${missing} is not installed`)
  try {
    execFileSync('unshare', [...isolation, 'true'], { stdio: 'pipe' })
  } catch (error) {
    return why(`namespaces are not permitted here: ${(error as Error).message}`)
  }
  return { network: networkObstacle(), disks: diskObstacle() }
}

/** tc drops packets with HTB and u32, which more kernels support than netem. */
const networkTrial = `ip link set lo up && ip link add trial type veth peer name other && ip link set trial up &&
tc qdisc add dev trial root handle 1: htb default 1 && tc class add dev trial parent 1: classid 1:2 htb rate 8bit quantum 1500 &&
tc qdisc add dev trial parent 1:2 handle 2: bfifo limit 1 &&
tc filter add dev trial parent 1: protocol ip prio 1 u32 match ip src 127.77.0.1/32 flowid 1:2`

function networkObstacle(): string | undefined {
  const missing = missingProgram('ip', 'tc', 'sysctl')
  if (missing !== undefined) return `${missing} is not installed`
  try {
    execFileSync('unshare', ['--net', 'sh', '-c', networkTrial], { stdio: 'pipe' })
    return undefined
  } catch (error) {
    return `veth, or tc with HTB and u32, is not permitted here: ${(error as Error).message}`
  }
}

export function slowDiskObstacle(): string | undefined {
  if (process.getuid?.() !== 0) return 'it needs root'
  return missingProgram('strace') === undefined ? undefined : 'strace is not installed'
}

export function relayObstacle(): string | undefined {
  if (!existsSync('/dev/net/tun')) return 'there are no TUN devices'
  return missingProgram('python3') === undefined ? undefined : 'python3 is not installed'
}

function diskObstacle(): string | undefined {
  const missing = missingProgram('python3', 'mkfs.ext4', 'losetup', 'truncate', 'fallocate')
  if (missing !== undefined) return `${missing} is not installed`
  try {
    execFileSync('losetup', ['-f'], { stdio: 'pipe' })
    return undefined
  } catch {
    return 'there are no loop devices'
  }
}
