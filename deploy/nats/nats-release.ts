import { createHash } from 'node:crypto'
import {
  chmodSync,
  createReadStream,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync
} from 'node:fs'
import { dirname, join } from 'node:path'
import { collectBytes } from '../../model/collected-bytes.ts'
import { programRunner } from '../machine/program-run.ts'

export interface NatsRelease {
  readonly version: string
  readonly url: string
  readonly sha256: string
  /** Path of the program in the archive. */
  readonly member: string
}

export const pinnedVersion = '2.15.1'
/** SHA-256 of the release's archives. docs/dependencies.md says where they come from. */
const archives: Readonly<Record<string, readonly [string, string]>> = {
  'linux-x64': ['linux-amd64', 'bf5edc7b1ce98e885c368cb43a886eb148dc5d0551d99f3cf6141fb5e1954c70'],
  'linux-arm64': ['linux-arm64', 'e2fbab4cad7d3c76e3052eb959570393c9d73ba756b70bf8e9eea61e9ae6d49c'],
  'darwin-x64': ['darwin-amd64', '3cba5976a4fbd022669d3401cab4147faeb2b4c079712c882edb9ae4e52feb06'],
  'darwin-arm64': ['darwin-arm64', 'ed0fe39222ec2e317c4d0e1a9cdc16c63ec523d94f9355d24a902a4db2655ffd']
}
const archiveBytesMax = 64 * 1024 * 1024
/** The same as that of `fetch`. */
const connectSecondsMax = 10
const proxyVariables = ['https_proxy', 'HTTPS_PROXY', 'all_proxy', 'ALL_PROXY']

/** @returns the pinned release for a platform, or undefined if its checksum is not known */
export function releaseFor(platform: string, arch: string): NatsRelease | undefined {
  const known = archives[`${platform}-${arch}`]
  if (known === undefined) return undefined
  const folder = `nats-server-v${pinnedVersion}-${known[0]}`
  return {
    version: pinnedVersion,
    url: `https://github.com/nats-io/nats-server/releases/download/v${pinnedVersion}/${folder}.tar.gz`,
    sha256: known[1],
    member: `${folder}/nats-server`
  }
}

/**
 * Downloads the archive, verifies its checksum before unpacking, and installs the program in `folder`.
 * @param answerMsMax how long the site may be silent, before or within its answer
 * @throws {Error} the download failed, or the checksum differs
 */
export async function installRelease(
  release: NatsRelease,
  folder: string,
  signal: AbortSignal,
  answerMsMax = 60_000
): Promise<void> {
  mkdirSync(folder, { recursive: true })
  const work = mkdtempSync(join(folder, '.download-'))
  try {
    const archive = join(work, 'archive.tar.gz')
    writeFileSync(archive, await verified(download(release.url, work, signal, answerMsMax), release.sha256))
    const { status, output } = await programRunner(signal)('tar', ['-xzf', archive, '-C', work, release.member])
    if (status !== 0) throw new Error(`tar could not unpack it: ${output.trim()}`)
    const program = join(work, release.member)
    chmodSync(program, 0o755)
    renameSync(program, join(folder, 'nats-server'))
  } finally {
    rmSync(work, { recursive: true, force: true })
  }
}

/** Copies the program in `folder` to `shared`, so that all users can run it, whatever the umask. */
export function shareRelease(folder: string, shared: string): void {
  createPublicFolder(shared)
  const work = mkdtempSync(join(shared, '.copy-'))
  try {
    const program = join(work, 'nats-server')
    // `copyFile` may keep the owner that the archive named, who could then change the program.
    writeFileSync(program, readFileSync(join(folder, 'nats-server')))
    chmodSync(program, 0o755)
    renameSync(program, join(shared, 'nats-server'))
  } finally {
    rmSync(work, { recursive: true, force: true })
  }
}

function createPublicFolder(path: string): void {
  if (existsSync(path)) return
  createPublicFolder(dirname(path))
  mkdirSync(path, { recursive: true })
  chmodSync(path, 0o755)
}

/** Node 20 ignores proxies, so curl does the download if the environment names one. */
async function* download(url: string, work: string, signal: AbortSignal, answerMsMax: number): AsyncIterable<Uint8Array> {
  const seconds = Math.ceil(answerMsMax / 1_000)
  const proxy = proxyVariables.find(name => process.env[name])
  if (proxy !== undefined) {
    const file = join(work, 'unverified')
    const waits = ['--connect-timeout', `${Math.min(seconds, connectSecondsMax)}`, '--speed-time', `${seconds}`]
    const limits = [...waits, '--max-filesize', `${archiveBytesMax}`]
    const { status, output } = await programRunner(signal)('curl', ['-fsSL', ...limits, '--output', file, url])
    if (status === 0) {
      yield* createReadStream(file)
      return
    }
    // The address of a proxy may contain a password.
    if (status !== 127) throw new Error(`${output.trim().replaceAll(process.env[proxy]!, '…')} (${proxy} is set)`)
  }
  signal.throwIfAborted()
  const request = new AbortController()
  signal.addEventListener('abort', () => request.abort(signal.reason), { once: true })
  const timer = setTimeout(() => request.abort(new Error(`the server did not answer within ${seconds} s`)), answerMsMax)
  try {
    const response = await fetch(url, { signal: request.signal }).catch((error: Error) => {
      throw proxy === undefined ? error : new Error(`${proxy} needs curl, which is not installed`, { cause: error })
    })
    if (!response.ok || response.body === null) throw new Error(`the server answered ${response.status} ${response.statusText}`)
    timer.refresh()
    for await (const chunk of response.body) {
      timer.refresh()
      yield chunk
    }
  } finally {
    clearTimeout(timer)
  }
}

async function verified(body: AsyncIterable<Uint8Array>, sha256: string): Promise<Buffer> {
  const bytes = await collectBytes(body, archiveBytesMax)
  if (bytes === undefined) throw new Error(`the archive is over the limit of ${archiveBytesMax} bytes`)
  const found = createHash('sha256').update(bytes).digest('hex')
  if (found !== sha256) throw new Error(`its SHA-256 is ${found}, not ${sha256}, so it was not installed`)
  return bytes
}
