import { spawn } from 'node:child_process'
import { endProcess } from '../../deploy/host-process.ts'
import { debianProgram, programPath } from '../peers/program.ts'

const straceProgram = debianProgram('strace', 'strace')

/** A delay that outlasts every run. */
export const hangMs = 3_600_000

/** A write to a file that was opened with O_DSYNC is a flush too. Sockets and pipes take no writes at a position. */
const diskCalls = 'fsync,fdatasync,msync,pwrite64,pwritev,pwritev2'

/**
 * Delays each flush of a running process, and each write at a position in a file, while `during` runs. Reads are not delayed.
 * strace holds the calls, which works for programs in any language. Unlike a frozen file system, it leaves nothing behind if the
 * run is killed. It also adds some microseconds to the other system calls of that process.
 * @throws {Error} strace is missing, or may not attach to the process, which usually takes root
 */
export async function withSlowDisk<T>(pid: number, delayMs: number, during: () => Promise<T>): Promise<T> {
  const delay = [`--trace=${diskCalls}`, `--inject=${diskCalls}:delay_enter=${delayMs}ms`]
  const tracer = spawn(programPath(straceProgram), ['--follow-forks', `--attach=${pid}`, '--output=/dev/null', ...delay], {
    stdio: ['ignore', 'ignore', 'pipe']
  })
  try {
    await new Promise<void>((resolve, reject) => {
      let output = ''
      tracer.stderr.on('data', (chunk: Buffer) => {
        output += chunk.toString()
        if (output.includes(`Process ${pid} attached`)) resolve()
      })
      tracer.once('error', reject)
      tracer.once('close', () => reject(new Error(`strace cannot delay process ${pid} (${output.trim()}): run this as root`)))
    })
    return await during()
  } finally {
    // The kernel lets the held calls continue.
    await endProcess(tracer, 'SIGKILL')
  }
}
