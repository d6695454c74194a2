import { createHash } from 'node:crypto'
import { accessSync, constants, existsSync, chmodSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { findNatsServer, type NatsBinary, ownNatsFolder } from '../../bus/server/nats-binary.ts'
import { programRunner, type RunProgram } from '../machine/program-run.ts'

export interface NatsRelease {
  readonly version: string
  readonly url: string
  readonly sha256: string
  /** Path of the program in the archive. */
  readonly member: string
}

const version = '2.14.5'
/** SHA-256 of the release's archives, from NATS's own container files: nats-io/nats-docker, 2.14.x/alpine3.22/Dockerfile. */
const archives: Readonly<Record<string, readonly [string, string]>> = {
  'linux-x64': ['linux-amd64', '5e3b603d47c447bda1f77f9ac16dbf91c90aac4ff3681f8fbbc7201e4ed99355'],
  'linux-arm64': ['linux-arm64', '673a98d3faa79dde3f9ebf16d6dfac36a5f694e7ad2015e4954dd7939c85cd4c']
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

/** One way to install nats-server. */
export interface InstallWay {
  /** Description for people, such as 'apt-get install nats-server'. */
  readonly name: string
  /** @throws {Error} the installation failed */
  install(run: RunProgram): Promise<void>
}

export interface SetupOptions {
  /** Called with each line of progress. */
  readonly say: (line: string) => void
  /** Cancels an installation. */
  readonly signal?: AbortSignal | undefined
  readonly environment?: NodeJS.ProcessEnv
  readonly find?: typeof findNatsServer
  readonly ways?: (run: RunProgram) => Promise<readonly InstallWay[]>
}

const tailLines = 10

/**
 * Finds the nats-server to use. If there is none, it is installed: with apt (as root, or with sudo if it needs no password), with
 * brew, or as the pinned release in this user's own folder.
 * @throws {Error} CARILLON_NATS_SERVER names an unusable program, or all installations failed; the message says what to do
 */
export async function readyNatsServer(options: SetupOptions): Promise<NatsBinary> {
  const { say, signal, environment = process.env, find = findNatsServer, ways = waysHere } = options
  const given = environment['CARILLON_NATS_SERVER'] ?? ''
  const look = (): Promise<NatsBinary> => find(given, environment['PATH'])
  if (given !== '') {
    return await look().catch((error: Error) => {
      throw new Error(`CARILLON_NATS_SERVER cannot be used: ${error.message}. Correct it or unset it.`)
    })
  }
  const found = await look().catch(() => undefined)
  if (found !== undefined) return found
  const run = programRunner(signal)
  const tried: string[] = []
  for (const way of await ways(run)) {
    if (signal?.aborted === true) break
    say(`Installing nats-server (${way.name}) …`)
    try {
      await way.install(run)
      return await look()
    } catch (error) {
      tried.push(`${way.name} failed: ${error instanceof Error ? error.message : String(error)}`)
    }
  }
  throw new Error(
    [
      ...tried,
      'nats-server could not be installed. Install version 2.9 or newer (https://docs.nats.io/running-a-nats-service/introduction/installation), or set CARILLON_NATS_SERVER to the path of one.'
    ].join('\n')
  )
}

async function waysHere(run: RunProgram): Promise<InstallWay[]> {
  const ways: InstallWay[] = []
  if (process.platform === 'linux' && existsSync('/usr/bin/apt-get')) {
    if (process.getuid?.() === 0) ways.push(byProgram('apt-get install nats-server', 'sh', ['-c', aptScript]))
    else if ((await run('sudo', ['-n', 'true'])).status === 0)
      ways.push(byProgram('sudo apt-get install nats-server', 'sudo', ['-n', 'sh', '-c', aptScript]))
  }
  const brew = ['/opt/homebrew/bin/brew', '/usr/local/bin/brew'].find(isExecutable)
  if (process.platform === 'darwin' && brew !== undefined)
    ways.push(byProgram('brew install nats-server', brew, ['install', 'nats-server']))
  const release = releaseFor(process.platform, process.arch)
  if (release !== undefined) ways.push({ name: release.url, install: each => installRelease(release, ownNatsFolder(), each) })
  return ways
}

/**
 * policy-rc.d keeps apt from starting the package's service, which would take NATS's usual port. The script runs as root, and
 * restores everything even if it fails.
 */
const aptScript = `
policy=/usr/sbin/policy-rc.d
made=
if [ ! -e "$policy" ]; then printf '#!/bin/sh\\nexit 101\\n' > "$policy" && chmod 755 "$policy" && made=1; fi
trap '[ -z "$made" ] || rm -f "$policy"' EXIT
trap 'exit 130' INT TERM HUP
export DEBIAN_FRONTEND=noninteractive
# Another installation may be running.
install() { apt-get -o DPkg::Lock::Timeout=120 install -y --no-install-recommends nats-server; }
install || { apt-get update && install; } || exit 1
if command -v systemctl > /dev/null; then systemctl disable nats-server > /dev/null 2>&1; fi
exit 0`

function byProgram(name: string, program: string, args: readonly string[]): InstallWay {
  return {
    name,
    install: async run => {
      const { status, output } = await run(program, args)
      if (status !== 0) throw new Error(`exit status ${status}\n${output.trimEnd().split('\n').slice(-tailLines).join('\n')}`)
    }
  }
}

function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK)
    return true
  } catch {
    return false
  }
}
