import { type ChildProcess, spawn } from 'node:child_process'
import type { Test } from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import { inheritedEnvironment } from '../../bench/targets/processes.ts'
import { carillonPath, isRunning } from '../../deploy/host-process.ts'
import { freeBasePort } from './cluster-rig.ts'

export interface Exit {
  readonly status: number | null
  readonly signal: NodeJS.Signals | null
}

/** A `carillon` command as a process, without the CARILLON_ variables of this one. */
export class CarillonProcess {
  readonly child: ChildProcess
  out = ''
  err = ''
  /** Resolves once the process has exited and its output was read. */
  readonly ended: Promise<Exit>

  /** @param input its standard input; undefined: none */
  constructor(
    t: Test,
    words: readonly string[],
    environment: Readonly<Record<string, string>> = {},
    input?: NodeJS.ReadableStream
  ) {
    const child = spawn(process.execPath, [carillonPath, ...words], {
      env: { ...inheritedEnvironment(), ...environment },
      detached: true,
      stdio: [input === undefined ? 'ignore' : 'pipe', 'pipe', 'pipe']
    })
    this.child = child
    if (input !== undefined) input.pipe(child.stdin!)
    child.stdin?.on('error', () => {})
    child.stdout!.setEncoding('utf8').on('data', (text: string) => void (this.out += text))
    child.stderr!.setEncoding('utf8').on('data', (text: string) => void (this.err += text))
    this.ended = new Promise((resolve, reject) => {
      child.once('error', reject)
      // Not 'close': hosts that outlive this process for a moment keep its pipes open.
      child.once('exit', (status, signal) => setImmediate(() => resolve({ status, signal })))
    })
    t.teardown(async () => {
      if (isRunning(child)) child.kill('SIGKILL')
      await this.ended
    })
  }

  get isRunning(): boolean {
    return isRunning(this.child)
  }

  signal(name: NodeJS.Signals): Promise<Exit> {
    this.child.kill(name)
    return this.ended
  }

  /** Waits until its output matches. @throws if it ends before, or takes too long */
  async says(pattern: RegExp): Promise<void> {
    await until(
      `${pattern} of ${this.child.spawnargs.slice(2).join(' ')}: ${this.out}${this.err}`,
      () => {
        if (pattern.test(this.out) || pattern.test(this.err)) return true
        if (!this.isRunning) throw new Error(`the process ended before its output matched ${pattern}: ${this.out}${this.err}`)
        return false
      },
      40_000
    )
  }
}

/** The command of a lone host on free ports, its HTTP port and its NATS address. */
export async function hostWords(
  data: string,
  name = 'a'
): Promise<{ readonly port: number; readonly nats: string; readonly words: readonly string[] }> {
  const base = await freeBasePort()
  const ports = { 'http-port': base + 1, 'nats-port': base + 351, 'route-port': base + 551, 'monitor-port': base + 751 }
  const flags = Object.entries(ports).flatMap(([name, port]) => [`--${name}`, `${port}`])
  return {
    port: base + 1,
    nats: `127.0.0.1:${ports['nats-port']}`,
    words: ['host', '--name', name, '--data', data, '--threads', '1', ...flags]
  }
}
