import { existsSync, mkdirSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import {
  findNatsServer,
  isExecutable,
  isStoppable,
  type NatsBinary,
  ownNatsFolder,
  sharedNatsFolder
} from '../../bus/server/nats-binary.ts'
import type { Clock } from '../../runtime/time/clock.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'
import { failureOf } from '../../storage/directory/pinned-files.ts'
import { programRunner, type RunProgram } from '../machine/program-run.ts'
import { installRelease, type NatsRelease, pinnedVersion, releaseFor, shareRelease } from './nats-release.ts'

/** One way to install nats-server. */
export interface InstallWay {
  /** Description for people, such as 'apt-get install nats-server'. */
  readonly name: string
  /** Time limit. A package manager has none, since stopping it may leave a package half installed. */
  readonly msMax?: number
  /** If so, a start tries it only while there is no server at all. */
  readonly isLastResort?: boolean
  /** @throws {Error} the installation failed */
  install(signal: AbortSignal): Promise<void>
}

export interface SetupOptions {
  /** Called with each line of progress. */
  readonly say: (line: string) => void
  /** Cancels an installation. */
  readonly signal?: AbortSignal | undefined
  /**
   * When to try to replace an outdated server; default `always`. `once` is for starts: it waits only briefly, and not at all if an
   * earlier attempt has failed.
   */
  readonly replaces?: 'always' | 'once' | 'never'
  readonly clock?: Clock
  readonly environment?: NodeJS.ProcessEnv
  /** Where other users find a copy of this user's download; null for nowhere. By default, only root has such a folder. */
  readonly sharedFolder?: string | null
  readonly find?: typeof findNatsServer
  readonly ways?: (run: RunProgram, hasServer: boolean) => Promise<readonly InstallWay[]>
}

const tailLines = 10
const downloadMsMax = 180_000
/** How long a start waits for a better server than the one it has. */
const replaceMsMax = 10_000
/** How long a silent network may delay the system's package. */
const firstAnswerMsMax = 5_000

/**
 * Finds the nats-server to use. If there is none, it is installed: as the pinned release in this user's own folder, or else with
 * apt (as root, or with sudo if it needs no password) or brew. An outdated one is used only if that release cannot be had, and
 * with a warning. Root's download is copied for all users, even if it is from an earlier run.
 * @throws {Error} CARILLON_NATS_SERVER names an unusable program, or all installations failed; the message says what to do
 */
export async function readyNatsServer(options: SetupOptions): Promise<NatsBinary> {
  const {
    say,
    signal,
    replaces = 'always',
    clock = systemClock,
    environment = process.env,
    sharedFolder = process.getuid?.() === 0 ? sharedNatsFolder : null,
    find = findNatsServer,
    ways = waysHere
  } = options
  const given = environment['CARILLON_NATS_SERVER'] ?? ''
  const look = (): Promise<NatsBinary> => find(given, environment['PATH'])
  if (given !== '') {
    return await look().catch((error: Error) => {
      throw new Error(`CARILLON_NATS_SERVER cannot be used: ${error.message}. Correct it or unset it.`)
    })
  }
  const own = ownNatsFolder(environment)
  const failureNote = join(own, `nats-server-${pinnedVersion}.failed`)
  const mayReplace = replaces === 'always' || (replaces === 'once' && !existsSync(failureNote))
  let found = await look().catch(() => undefined)
  const isSettled = (): boolean => found !== undefined && !(mayReplace && isStoppable(found))
  const tried: string[] = []
  const hadServer = isSettled()
  for (const way of hadServer ? [] : await ways(programRunner(signal), found !== undefined)) {
    if (isSettled() || signal?.aborted === true) break
    if (way.isLastResort === true && found !== undefined && replaces !== 'always') continue
    say(`Installing nats-server (${way.name}) …`)
    try {
      await installWithin(way, found !== undefined && replaces === 'once' ? replaceMsMax : way.msMax, clock, signal)
      found = await look()
    } catch (error) {
      tried.push(`${way.name} failed: ${reasonOf(error)}`)
    }
  }
  if (signal?.aborted === true) throw new Error('the installation of nats-server was interrupted')
  if (sharedFolder !== null && (await mayShare(own)) && !(hadServer && (await hasCurrentServer(sharedFolder)))) {
    const failure = failureOf(() => shareRelease(own, sharedFolder))
    if (failure !== undefined) say(`Other users must run "npx carillon setup" themselves: ${failure.message}`)
  }
  if (found !== undefined && isStoppable(found)) {
    if (tried.length > 0) noteFailure(failureNote, tried)
    for (const line of tried) say(line)
    say(
      `Using the outdated nats-server ${found.version} (${found.path}), which has a security flaw that lets other users of this machine stop it. To replace it, run "npx carillon setup", or set CARILLON_NATS_SERVER to the path of a newer version.`
    )
  }
  if (found !== undefined) return found
  throw new Error(
    [
      ...tried,
      'nats-server could not be installed. Install version 2.9 or newer (https://docs.nats.io/running-a-nats-service/introduction/installation), or set CARILLON_NATS_SERVER to the path of one.'
    ].join('\n')
  )
}

/** With sudo, the folder may belong to another user, who must not choose the program that all users run. */
async function mayShare(own: string): Promise<boolean> {
  return existsSync(own) && statSync(own).uid === process.getuid?.() && (await hasCurrentServer(own))
}

async function hasCurrentServer(folder: string): Promise<boolean> {
  const found = await findNatsServer(undefined, undefined, [folder]).catch(() => undefined)
  return found !== undefined && !isStoppable(found)
}

async function installWithin(way: InstallWay, msMax: number | undefined, clock: Clock, signal?: AbortSignal): Promise<void> {
  const limit = new AbortController()
  const timer =
    msMax === undefined ? undefined : clock.after(msMax, () => limit.abort(new Error(`it took longer than ${msMax / 1_000} s`)))
  try {
    await way.install(signal === undefined ? limit.signal : AbortSignal.any([signal, limit.signal]))
  } catch (error) {
    limit.signal.throwIfAborted()
    throw error
  } finally {
    timer?.cancel()
  }
}

/** Includes the causes, since `fetch` itself says only "fetch failed". */
function reasonOf(error: unknown): string {
  if (error instanceof AggregateError) return error.errors.map(reasonOf).join(', ')
  if (!(error instanceof Error)) return String(error)
  return error.cause === undefined ? error.message : `${error.message}: ${reasonOf(error.cause)}`
}

function noteFailure(path: string, lines: readonly string[]): void {
  try {
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, `${lines.join('\n')}\n`)
  } catch {
    // If this folder cannot be written, the next attempt fails before it waits for anything.
  }
}

/** @param hasServer if so, the system's packages stay as they are, since other programs may use them */
async function waysHere(run: RunProgram, hasServer: boolean): Promise<InstallWay[]> {
  return orderedWays(releaseFor(process.platform, process.arch), ownNatsFolder(), hasServer ? [] : await packageWays(run))
}

/** The release comes first, since packages are often outdated and change the system. If they fail too, it gets more time. */
export function orderedWays(
  release: NatsRelease | undefined,
  own: string,
  packages: InstallWay[],
  firstMsMax = firstAnswerMsMax
): InstallWay[] {
  if (release === undefined) return packages
  const download = (answerMsMax?: number): InstallWay => ({
    name: release.url,
    msMax: downloadMsMax,
    install: signal => installRelease(release, own, signal, answerMsMax)
  })
  return packages.length === 0 ? [download()] : [download(firstMsMax), ...packages, { ...download(), isLastResort: true }]
}

async function packageWays(run: RunProgram): Promise<InstallWay[]> {
  const ways: InstallWay[] = []
  if (process.platform === 'linux' && existsSync('/usr/bin/apt-get')) {
    if (process.getuid?.() === 0) ways.push(byProgram('apt-get install nats-server', 'sh', ['-c', aptScript]))
    else if ((await run('sudo', ['-n', 'true'])).status === 0)
      ways.push(byProgram('sudo apt-get install nats-server', 'sudo', ['-n', 'sh', '-c', aptScript]))
  }
  const brew = ['/opt/homebrew/bin/brew', '/usr/local/bin/brew'].find(isExecutable)
  if (process.platform === 'darwin' && brew !== undefined)
    ways.push(byProgram('brew install nats-server', brew, ['install', 'nats-server']))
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
    install: async signal => {
      const { status, output } = await programRunner(signal)(program, args)
      if (status !== 0) throw new Error(`exit status ${status}\n${output.trimEnd().split('\n').slice(-tailLines).join('\n')}`)
    }
  }
}
