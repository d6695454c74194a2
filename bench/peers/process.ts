import { type ChildProcess, spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import type { Readable, Writable } from 'node:stream'

const stopMsMax = 5_000
const lastLinesMax = 12
const lineLengthMax = 400

/**
 * Starts a watcher, then replaces itself with the program. The watcher reads descriptor 3, whose other end this process holds. A
 * line means that the program has exited, so the watcher exits too. If the descriptor closes without one, this process has died.
 * The watcher then kills the program and removes its folder.
 */
const startScript = `folder=$1; shift
( trap '' INT HUP TERM; if read -r exited <&3; then exit 0; fi; kill -KILL $$; rm -rf -- "$folder" || rm -rf -- "$folder" ) >/dev/null 2>&1 </dev/null &
exec "$0" "$@" 3<&-`

export interface PeerCommand {
  readonly path: string
  readonly args: readonly string[]
  readonly environment?: Readonly<Record<string, string>>
}

/** A program of a peer, run as a child process that never outlives this one. */
export class PeerProcess {
  readonly #child: ChildProcess
  readonly #ended: Promise<void>
  readonly #lines: string[] = []
  #end: string | undefined

  /** @param folder working folder of the program; it is removed if this process dies before it has stopped the program */
  constructor({ path, args, environment }: PeerCommand, folder: string) {
    // Detached, so that Ctrl-C reaches only this process, which then stops the program cleanly.
    const child = spawn('/bin/sh', ['-c', startScript, path, folder, ...args], {
      cwd: folder,
      detached: true,
      stdio: ['ignore', 'pipe', 'pipe', 'pipe'],
      env: { PATH: process.env['PATH'] ?? '', HOME: folder, LANG: 'C', ...environment }
    })
    const watcherInput = child.stdio[3] as Writable
    watcherInput.on('error', () => {})
    const listen = (stream: Readable | null) => {
      if (stream === null) return
      createInterface({ input: stream }).on('line', line => {
        this.#lines.push(line.slice(0, lineLengthMax))
        if (this.#lines.length > lastLinesMax) this.#lines.shift()
      })
    }
    listen(child.stdout)
    listen(child.stderr)
    this.#child = child
    this.#ended = new Promise(resolve => {
      const end = (reason: string) => {
        this.#end ??= reason
        watcherInput.end('exited\n')
        resolve()
      }
      child.once('exit', (code, signal) => end(signal ?? `exit status ${code}`))
      child.once('error', error => end(error.message))
    })
  }

  /** 0 if the program could not be started. */
  get pid(): number {
    return this.#child.pid ?? 0
  }

  /** How the program ended, with its last lines of output; undefined while it runs. */
  get end(): string | undefined {
    return this.#end === undefined ? undefined : `${this.#end}: ${this.#lines.join(' | ')}`
  }

  /** Stop the program, by force if that takes longer than `stopMsMax`. */
  async stop(signal: 'SIGTERM' | 'SIGKILL' = 'SIGTERM'): Promise<void> {
    if (this.#end !== undefined) return
    this.#child.kill(signal)
    const force = setTimeout(() => this.#child.kill('SIGKILL'), stopMsMax)
    await this.#ended
    clearTimeout(force)
  }
}
