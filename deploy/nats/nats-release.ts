import { createHash } from 'node:crypto'
import { chmodSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { RunProgram } from '../machine/program-run.ts'

export interface NatsRelease {
  readonly version: string
  readonly url: string
  readonly sha256: string
  /** Path of the program in the archive. */
  readonly member: string
}

const version = '2.11.17'
/** SHA-256 of the release's archives, as listed in its SHA256SUMS and in NATS's official container files. */
const archives: Readonly<Record<string, readonly [string, string]>> = {
  'linux-x64': ['linux-amd64', 'ad608dd0ea8bbfa58c40e3b8f58ed67478eec26166ec49c502db8d17589b51b5'],
  'linux-arm64': ['linux-arm64', 'd21df24f262f34f8bf6d1f0bca557c08429e433fd9f60f6983105539ae517feb']
}
const archiveBytesMax = 64 * 1024 * 1024
const downloadMsMax = 180_000

/** @returns the pinned release for a platform, or undefined if its checksum is not known */
export function releaseFor(platform: string, arch: string): NatsRelease | undefined {
  const known = archives[`${platform}-${arch}`]
  if (known === undefined) return undefined
  const folder = `nats-server-v${version}-${known[0]}`
  return {
    version,
    url: `https://github.com/nats-io/nats-server/releases/download/v${version}/${folder}.tar.gz`,
    sha256: known[1],
    member: `${folder}/nats-server`
  }
}

/**
 * Downloads the archive, verifies its checksum before unpacking, and installs the program in `folder`.
 * @throws {Error} the download failed, or the checksum differs
 */
export async function installRelease(release: NatsRelease, folder: string, run: RunProgram): Promise<void> {
  mkdirSync(folder, { recursive: true })
  const work = mkdtempSync(join(folder, '.download-'))
  try {
    const archive = join(work, 'archive.tar.gz')
    writeFileSync(archive, await download(release.url, release.sha256))
    const { status, output } = await run('tar', ['-xzf', archive, '-C', work, release.member])
    if (status !== 0) throw new Error(`tar could not unpack it: ${output.trim()}`)
    const program = join(work, release.member)
    chmodSync(program, 0o755)
    renameSync(program, join(folder, 'nats-server'))
  } finally {
    rmSync(work, { recursive: true, force: true })
  }
}

async function download(url: string, sha256: string): Promise<Buffer> {
  const response = await fetch(url, { signal: AbortSignal.timeout(downloadMsMax) })
  if (!response.ok || response.body === null) throw new Error(`the server answered ${response.status} ${response.statusText}`)
  const chunks: Uint8Array[] = []
  let size = 0
  for await (const chunk of response.body) {
    size += chunk.length
    if (size > archiveBytesMax) throw new Error(`the archive is over the limit of ${archiveBytesMax} bytes`)
    chunks.push(chunk)
  }
  const bytes = Buffer.concat(chunks)
  const found = createHash('sha256').update(bytes).digest('hex')
  if (found !== sha256) throw new Error(`its SHA-256 is ${found}, not ${sha256}: it was not installed`)
  return bytes
}
