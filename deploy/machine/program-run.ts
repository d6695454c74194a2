import { spawn } from 'node:child_process'

export interface ProgramResult {
  /** Exit status; 127 if the program does not exist. */
  readonly status: number
  /** The end of its output. */
  readonly output: string
}

export type RunProgram = (program: string, args: readonly string[]) => Promise<ProgramResult>

const outputCharactersMax = 1024 * 1024

/**
 * Runs a program without input, and captures its output.
 * The program gets its own process group, which ends with `signal` and with this process, so nothing keeps running.
 */
export function programRunner(signal?: AbortSignal): RunProgram {
  return (program, args) =>
    new Promise(resolve => {
      const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'pipe'], detached: true })
      const end = (): void => {
        if (child.pid === undefined) return
        try {
          process.kill(-child.pid, 'SIGTERM')
        } catch {
          // It has already ended, or belongs to root and will end by itself.
        }
      }
      process.once('exit', end)
      signal?.addEventListener('abort', end, { once: true })
      const settle = (result: ProgramResult): void => {
        process.off('exit', end)
        signal?.removeEventListener('abort', end)
        resolve(result)
      }
      let output = ''
      const keep = (chunk: string): void => {
        output = (output + chunk).slice(-outputCharactersMax)
      }
      child.stdout.setEncoding('utf8').on('data', keep)
      child.stderr.setEncoding('utf8').on('data', keep)
      child.on('error', error => settle({ status: 127, output: error.message }))
      child.on('close', (status, by) =>
        settle({ status: status ?? 1, output: by === null ? output : `${output}\nended by ${by}` })
      )
    })
}
