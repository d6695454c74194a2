import { mkdir, mkdtemp, rm } from 'node:fs/promises'
import { createServer, type Server } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as wait } from 'node:timers/promises'
import type { TargetProcess } from './target.ts'
import { PeerProcess, type PeerCommand } from './process.ts'

const attemptsMax = 3
const readyMsMax = 30_000
const pollMs = 50

/** How to start a peer: what to run, and when it is ready. */
export interface PeerRecipe<T> {
  readonly name: string
  /** Number of free ports that the peer needs. */
  readonly ports: number
  /** Returns the processes to run, and may write their configuration to the folder. */
  commands(ports: readonly number[], folder: string): Promise<readonly PeerCommand[]>
  /** Waits for the peer with `running.wait`, then connects to it. Must close its own connections if it fails. */
  open(ports: readonly number[], running: RunningPeer): Promise<T>
}

/** A started peer, as the `open` of its recipe sees it. */
export interface RunningPeer {
  processes(): readonly TargetProcess[]
  /** Kill one process. @param index among the commands of the recipe */
  kill(index: number): Promise<void>
  /** Run the command of a killed process again. */
  restart(index: number): void
  /** Stop all processes and remove the folder. */
  stop(): Promise<void>
  /**
   * Poll `check` until it returns a value. A rejection is retried as well.
   * @param what what `check` waits for, as a noun for the error message
   * @throws {Error} a process has exited, the benchmark was interrupted, or the wait timed out
   */
  wait<T>(what: string, check: () => Promise<T | undefined>): Promise<T>
}

/**
 * Start a peer on free ports of this machine, in a temporary folder.
 * @throws {Error} the peer does not become ready; its processes are stopped and its folder is removed first
 */
export async function startPeer<T>(recipe: PeerRecipe<T>, signal: AbortSignal | undefined): Promise<T> {
  for (let attempt = 1; ; attempt += 1) {
    const folder = await mkdtemp(join(tmpdir(), `carillon-bench-${recipe.name}-`))
    const running = new Running(folder, signal)
    try {
      const ports = await freePorts(recipe.ports)
      for (const command of await recipe.commands(ports, folder)) running.start(command)
      return await recipe.open(ports, running)
    } catch (error) {
      const hasExited = running.firstEnd() !== undefined
      await running.stop()
      // A process may have exited because another program took its port in the meantime: retry with other ports.
      if (!hasExited || attempt === attemptsMax || signal?.aborted === true) throw error
    }
  }
}

class Running implements RunningPeer {
  readonly #commands: PeerCommand[] = []
  readonly #processes: PeerProcess[] = []
  readonly #folder: string
  readonly #signal: AbortSignal | undefined

  constructor(folder: string, signal: AbortSignal | undefined) {
    this.#folder = folder
    this.#signal = signal
  }

  start(command: PeerCommand): void {
    this.#commands.push(command)
    this.#processes.push(new PeerProcess(command, this.#folder))
  }

  kill(index: number): Promise<void> {
    return this.#processes[index]!.stop('SIGKILL')
  }

  restart(index: number): void {
    this.#processes[index] = new PeerProcess(this.#commands[index]!, this.#folder)
  }

  /** How a process has ended; undefined while all run. */
  firstEnd(): string | undefined {
    return this.#processes.find(each => each.end !== undefined)?.end
  }

  processes(): readonly TargetProcess[] {
    return this.#processes.map(({ pid }) => ({ pid, role: 'peer' }))
  }

  async stop(): Promise<void> {
    await Promise.all(this.#processes.map(each => each.stop()))
    await rm(this.#folder, { recursive: true, force: true, maxRetries: 3 })
  }

  async wait<T>(what: string, check: () => Promise<T | undefined>): Promise<T> {
    let lastError = ''
    const endMs = performance.now() + readyMsMax
    while (performance.now() < endMs) {
      if (this.#signal?.aborted === true) throw new Error('interrupted')
      const end = this.firstEnd()
      if (end !== undefined) throw new Error(`a process exited while the bench waited for ${what} (${end})`)
      try {
        const found = await check()
        if (found !== undefined) return found
      } catch (error) {
        lastError = `: ${error instanceof Error ? error.message : String(error)}`
      }
      await wait(pollMs)
    }
    throw new Error(`timed out after ${readyMsMax / 1000} s waiting for ${what}${lastError}`)
  }
}

/** Create a folder for each replica. */
export async function replicaFolders(folder: string, count: number): Promise<readonly string[]> {
  const folders = Array.from({ length: count }, (_, index) => join(folder, String(index + 1)))
  for (const each of folders) await mkdir(each)
  return folders
}

/** Distinct ports of 127.0.0.1 that were free a moment ago. */
async function freePorts(count: number): Promise<readonly number[]> {
  const servers = await Promise.all(Array.from({ length: count }, listenOnFreePort))
  const ports = servers.map(server => (server.address() as { readonly port: number }).port)
  await Promise.all(servers.map(server => new Promise<void>(resolve => server.close(() => resolve()))))
  return ports
}

function listenOnFreePort(): Promise<Server> {
  return new Promise((resolve, reject) => {
    const server = createServer()
    server.once('error', reject)
    server.listen({ port: 0, host: '127.0.0.1', exclusive: true }, () => resolve(server))
  })
}
