import { execFile } from 'node:child_process'
import { delimiter, join } from 'node:path'
import { isExecutable } from '../../bus/server/nats-binary.ts'
import { PeerMissing } from './target.ts'

/** Folders to search after the PATH, since on Debian the PATH of an ordinary user lacks the folder of the daemons. */
const systemFolders = ['/usr/sbin', '/usr/local/sbin', '/usr/local/bin', '/opt/homebrew/bin']
const versionMsMax = 5_000

/** A program that a peer needs. */
export interface PeerProgram {
  readonly command: string
  /** How to install it, as an imperative for the error message: 'install the Debian package …'. */
  readonly advice: string
}

export function debianProgram(command: string, debianPackage: string): PeerProgram {
  return {
    command,
    advice: `install the Debian package ${debianPackage} (apt-get install --no-install-recommends ${debianPackage})`
  }
}

/** Find the path of a program. @throws {PeerMissing} it is not installed; the message says how to install it */
export function programPath({ command, advice }: PeerProgram, path: string | undefined = process.env['PATH']): string {
  for (const folder of [...(path ?? '').split(delimiter), ...systemFolders]) {
    const candidate = join(folder, command)
    if (folder !== '' && isExecutable(candidate)) return candidate
  }
  throw new PeerMissing(`${command} is not on the PATH: ${advice}`)
}

/** @returns the version that the program prints, such as '7.0.15'; '' if it prints none */
export function programVersion(path: string): Promise<string> {
  return new Promise(resolve => {
    execFile(path, ['--version'], { timeout: versionMsMax }, (_, stdout, stderr) => {
      resolve(/\d+\.\d+(?:\.\d+)?[\w.-]*/.exec(stdout + stderr)?.[0] ?? '')
    })
  })
}
