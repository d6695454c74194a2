import { createHash } from 'node:crypto'
import { chmodSync, createReadStream, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { programRunner } from '../machine/program-run.ts'

export interface NatsRelease {
  readonly version: string
  readonly url: string
  readonly sha256: string
  /** Path of the program in the archive. */
  readonly member: string
}

export const pinnedVersion = '2.14.5'
/**
 * SHA-256 of the release's archives. Those for Linux are from NATS's own container files: nats-io/nats-docker,
 * 2.14.x/alpine3.22/Dockerfile. Those for macOS are from the project SafeYolo, which pins the same two for Linux.
 */
const archives: Readonly<Record<string, readonly [string, string]>> = {
  'linux-x64': ['linux-amd64', '5e3b603d47c447bda1f77f9ac16dbf91c90aac4ff3681f8fbbc7201e4ed99355'],
  'linux-arm64': ['linux-arm64', '673a98d3faa79dde3f9ebf16d6dfac36a5f694e7ad2015e4954dd7939c85cd4c'],
  'darwin-x64': ['darwin-amd64', 'f95c98d6b6ed2b63c5681b46b092c9585c99767d547cf495730c329234625e96'],
  'darwin-arm64': ['darwin-arm64', 'ddd907854d9a2de834af133fa396915fe6442fe6d8909ae31390d1ea7a0fea50']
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
 * @throws {Error} the download failed, or the checksum differs
 */
export async function installRelease(release: NatsRelease, folder: string, signal: AbortSignal): Promise<void> {
  mkdirSync(folder, { recursive: true })
  const work = mkdtempSync(join(folder, '.download-'))
  try {
    const archive = join(work, 'archive.tar.gz')
    writeFileSync(archive, await verified(await download(release.url, work, signal), release.sha256))
    const { status, output } = await programRunner(signal)('tar', ['-xzf', archive, '-C', work, release.member])
    if (status !== 0) throw new Error(`tar could not unpack it: ${output.trim()}`)
    const program = join(work, release.member)
    chmodSync(program, 0o755)
    renameSync(program, join(folder, 'nats-server'))
  } finally {
    rmSync(work, { recursive: true, force: true })
  }
}

/** Node 20 ignores proxies, so curl does the download if the environment names one. */
async function download(url: string, work: string, signal: AbortSignal): Promise<AsyncIterable<Uint8Array>> {
  const proxy = proxyVariables.find(name => process.env[name])
  if (proxy !== undefined) {
    const file = join(work, 'unverified')
    const limits = ['--connect-timeout', `${connectSecondsMax}`, '--max-filesize', `${archiveBytesMax}`]
    const { status, output } = await programRunner(signal)('curl', ['-fsSL', ...limits, '--output', file, url])
    if (status === 0) return createReadStream(file)
    // The address of a proxy may contain a password.
    if (status !== 127) throw new Error(`${output.trim().replaceAll(process.env[proxy]!, '…')} (${proxy} is set)`)
  }
  const response = await fetch(url, { signal }).catch((error: Error) => {
    throw proxy === undefined ? error : new Error(`${proxy} needs curl, which is not installed`, { cause: error })
  })
  if (!response.ok || response.body === null) throw new Error(`the server answered ${response.status} ${response.statusText}`)
  return response.body
}

async function verified(body: AsyncIterable<Uint8Array>, sha256: string): Promise<Buffer> {
  const chunks: Uint8Array[] = []
  let size = 0
  for await (const chunk of body) {
    size += chunk.length
    if (size > archiveBytesMax) throw new Error(`the archive is over the limit of ${archiveBytesMax} bytes`)
    chunks.push(chunk)
  }
  const bytes = Buffer.concat(chunks)
  const found = createHash('sha256').update(bytes).digest('hex')
  if (found !== sha256) throw new Error(`its SHA-256 is ${found}, not ${sha256}: it was not installed`)
  return bytes
}
