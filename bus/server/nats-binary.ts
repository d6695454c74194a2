import { execFile } from 'node:child_process'
import { accessSync, constants, statSync } from 'node:fs'
import { homedir } from 'node:os'
import { delimiter, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { patience } from '../../model/patience.ts'

/** Debian installs daemons in folders that are not on an ordinary user's PATH. */
const systemFolders = ['/usr/sbin', '/usr/local/sbin', '/usr/local/bin', '/opt/homebrew/bin']
/** Where a set-up by root leaves a copy for all users. It is on no PATH, so other programs keep their server. */
export const sharedNatsFolder = '/usr/local/share/carillon/bin'
/** Folder used by earlier versions of the checkout's set-up. */
const checkoutFolder = join(fileURLToPath(import.meta.url), '../../../../.setup/bin')
const versionMin = [2, 9] as const
/** For each minor release, the first patch that fixes the flaws described at `isStoppable`. Later minors never had them. */
const soundPatches: Readonly<Record<string, number>> = { '2.11': 17, '2.12': 8 }

export interface NatsBinary {
  readonly path: string
  /** As reported by the program: '2.9.10'. */
  readonly version: string
}

/** Folder in which `carillon setup` installs the pinned release. It is shared by all programs of this user. */
export function ownNatsFolder(environment: NodeJS.ProcessEnv = process.env): string {
  const data = environment['XDG_DATA_HOME']
  return join(data === undefined || data === '' ? join(homedir(), '.local', 'share') : data, 'carillon', 'bin')
}

/**
 * Finds nats-server. Unless a path is given, searches the PATH, the system's folders, and the folders of `carillon setup`. Takes
 * the first program that is recent enough, but prefers one without known flaws.
 * @param given a path that must work; there is no fallback
 * @param path the PATH to search
 * @throws {Error} if there is none or all are too old; the message says what to do
 */
export async function findNatsServer(
  given: string | undefined,
  path: string | undefined,
  furtherFolders: readonly string[] = [...systemFolders, ownNatsFolder(), sharedNatsFolder, checkoutFolder]
): Promise<NatsBinary> {
  if (given !== undefined && given !== '') return checked(given)
  let refusal: unknown
  let flawed: NatsBinary | undefined
  for (const folder of new Set([...(path ?? '').split(delimiter), ...furtherFolders])) {
    const candidate = join(folder, 'nats-server')
    if (folder === '' || !isExecutable(candidate)) continue
    try {
      const found = await checked(candidate)
      if (!isStoppable(found)) return found
      flawed ??= found
    } catch (error) {
      refusal ??= error
    }
  }
  if (flawed !== undefined) return flawed
  const problem = refusal instanceof Error ? refusal.message : 'nats-server was not found on this machine'
  const remedy = 'run "npx carillon setup" to install it, or set CARILLON_NATS_SERVER to the path of an existing binary'
  // `problem` is for callers that have a remedy of their own.
  throw Object.assign(new Error(`${problem}: ${remedy}`), { problem })
}

/**
 * Whether any local user can stop the server without credentials, through the port for the host's own threads
 * (CVE-2026-29785, CVE-2026-33218). No other known flaw matters here: see docs/dependencies.md.
 */
export function isStoppable({ version }: Pick<NatsBinary, 'version'>): boolean {
  const [major, minor, patch] = version.split('.').map(Number) as [number, number, number]
  if (major !== 2 || minor > 12) return major < 2
  return patch < (soundPatches[`${major}.${minor}`] ?? Number.POSITIVE_INFINITY)
}

/** Whether the server knows `no_fast_producer_stall`, which came with 2.10.26. Older ones refuse a file that has it. */
export function canSpareSenders(version: string): boolean {
  const [major, minor, patch] = version.split('.').map(Number) as [number, number, number]
  return major === 2 ? minor > 10 || (minor === 10 && patch >= 26) : major > 2
}

export function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK)
    return statSync(path).isFile()
  } catch {
    return false
  }
}

async function checked(path: string): Promise<NatsBinary> {
  const output = await new Promise<string>((resolve, reject) => {
    execFile(path, ['--version'], { timeout: patience.stepMs }, (error, stdout, stderr) => {
      if (error === null) resolve(stdout + stderr)
      else if (error.killed === true) reject(new Error(`${path} did not report its version within ${patience.stepMs} ms`))
      else reject(new Error(`the nats-server binary ${path} could not be run: ${error.message}`))
    })
  })
  const found = /v?(\d+)\.(\d+)\.(\d+)/.exec(output)
  if (found === null) throw new Error(`${path} does not report a nats-server version: ${output.slice(0, 200)}`)
  const [major, minor] = [Number(found[1]), Number(found[2])]
  if (major < versionMin[0] || (major === versionMin[0] && minor < versionMin[1])) {
    throw new Error(`${path} is nats-server ${found[0]}; ${versionMin.join('.')} or later is needed`)
  }
  return { path, version: `${found[1]}.${found[2]}.${found[3]}` }
}
