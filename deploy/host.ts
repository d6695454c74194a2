import { randomInt } from 'node:crypto'
import { existsSync, statSync } from 'node:fs'
import { type LogLevel, logLevels } from '../model/log/log-level.ts'
import { type LogPart, logPartOf } from '../model/log/log-part.ts'
import { PartLevels } from '../model/log/part-levels.ts'
import { ownLaunch } from '../model/node-launch.ts'
import { HostLog } from '../ops/log/host-log.ts'
import type { Log } from '../runtime/log.ts'
import { systemClock } from '../runtime/time/system-clock.ts'
import { identityIn, openIdentity } from '../storage/directory/host-identity.ts'
import { checkGeneration, checkMissingTable } from '../storage/log/log-position.ts'
import { renameStateFiles } from '../storage/directory/state-files.ts'
import { checkCopiedTable } from '../storage/table/table-check.ts'
import { checkRootIsThere } from '../storage/table/table-opening.ts'
import { rootFile } from '../storage/table/table.ts'
import { readConfiguration } from './configuration/configuration.ts'
import type { HostSettings, SettingName } from './configuration/configuration-schema.ts'
import { type HostLogger, logInto } from './configuration/host-logger.ts'
import { logToErrors } from './configuration/log-output.ts'
import { lockData } from './disk/data-lock.ts'
import {
  claimForProgram,
  departureOf,
  foundingFile,
  foundsCluster,
  isAloneIn,
  peersOf,
  relocationOf,
  unspokenOf
} from './disk/cluster-file.ts'
import { dataFailure } from './disk/data-room.ts'
import { checkRoom, dataThreadsOf, type Spelling } from './disk/host-room.ts'
import { setAsideIfHealed } from './disk/set-aside.ts'
import { saveSettings } from './embedded/last-settings.ts'
import { HostStartError, isPlain, startErrorOf, under } from './host-start-error.ts'
import { checkBusServers } from './nats/bus-servers.ts'
import { ConfigurationError } from './configuration/configuration-error.ts'
import { namesakeOf } from './nats/host-routes.ts'
import { ReturningHost } from './returning-host.ts'
import { type Host, RunningHost } from './running-host.ts'
import { secretsOf, withSecrets } from './security/host-secrets.ts'
import { hostTlsOf } from './security/host-tls.ts'
import { version } from './version.ts'
import type { Embedding } from './threads/thread-settings.ts'
import { settingWarnings } from './configuration/setting-warnings.ts'

export type { Host } from './running-host.ts'
export { removalOf, renamingOf } from './disk/cluster-file.ts'
export { HostStartError }

/** Settings by name, as listed in `docs/configuration.md`. Omitted ones have their default. */
export type HostOptions = { readonly [P in SettingName]?: HostSettings[P] } & {
  /** Another name for `join`. */
  readonly seeds?: readonly string[]
  /** Receives the log of the host and its threads, from `logLevel` up. Default: standard error, in the format of `logFormat`. */
  readonly log?: HostLogger | undefined
}

/**
 * Runs a host in this process.
 * @throws {ConfigurationError} a setting is not valid
 * @throws {HostStartError} the host cannot start for an external reason: `code` gives its kind, and the message says what to do
 */
export async function startHost(options: HostOptions = {}): Promise<Host> {
  if (typeof options !== 'object' || options === null)
    throw new ConfigurationError([
      { key: 'options', source: 'startHost', text: `options must be an object, not ${JSON.stringify(options)}` }
    ])
  const { seeds, log, ...given } = options
  const { settings } = readConfiguration({
    hostname: 'carillon',
    workingDirectory: process.cwd(),
    given: seeds === undefined ? given : { ...given, join: seeds }
  })
  return await runMember(settings, log === undefined ? logToErrors(settings) : logInto(log, settings), 'name')
}

/** Like `runHost`, but the host joins again if healing takes it out of its cluster. */
export async function runMember(given: HostSettings, output?: Log, spelling?: Spelling): Promise<ReturningHost> {
  const start = (): Promise<RunningHost> => runHost(given, output, spelling)
  return new ReturningHost(await start(), given.data, start)
}

/**
 * Runs a host with settings that are already checked.
 * @param output receives the log lines
 * @param spelling how errors name settings: `name` inside a program, `flag` in a process of the command line
 * @param embedding makes it an embedded host, which has no NATS and opens no port
 * @throws {HostStartError} as `startHost`
 */
export async function runHost(
  given: HostSettings,
  output: Log = logToErrors(given),
  spelling: Spelling = 'flag',
  embedding?: Embedding
): Promise<RunningHost> {
  const log = new HostLog(output, levelsOf(given), systemClock)
  try {
    await checkRoom(given, log, spelling, embedding === undefined)
    return await run(given, log, spelling === 'name', embedding)
  } catch (error) {
    log.close()
    if (error instanceof HostStartError) throw error
    throw (
      dataFailure(error, given.data, spelling === 'name' ? 'data' : '--data') ??
      (isPlain(error) ? startErrorOf('failed', error) : error)
    )
  }
}

function foundingText({ join }: HostSettings): string {
  const [reason, step] =
    join.length === 0
      ? ['it had no data and the "join" setting is not set', 'set "join"']
      : [`its data directory had the file ${foundingFile}`, 'start it again']
  return `this host has created a new cluster, because ${reason}. To add it to an existing cluster instead, stop it, empty its data directory, and ${step}`
}

async function run(
  given: HostSettings,
  log: HostLog,
  isInProgram: boolean,
  embedding: Embedding | undefined
): Promise<RunningHost> {
  const settings = await under('credentials', () => withSecrets(given))
  log.conceal(secretsOf(settings))
  const tls = await under('credentials', () => hostTlsOf(settings, systemClock.wallMs()))
  if (settings.busServers.length > 0) await checkBusServers(settings, tls?.material)
  const lock = await under('data_in_use', () => lockData(settings.data, systemClock))
  if (!lock.isHeldByKernel)
    log.warn(
      { data: settings.data },
      'the kernel cannot lock the data directory, so another container may start using the directory while this container is paused: install flock, and use a file system that supports locks'
    )
  for (const { key, value, text } of settingWarnings(settings)) log.warn({ [key]: value }, text)
  try {
    const namesake = settings.busServers.length > 0 ? undefined : await under('data_refused', () => namesakeOf(settings))
    if (namesake !== undefined) throw new HostStartError('data_refused', namesake)
    if (embedding !== undefined) await under('data_refused', () => claimForProgram(settings))
    const table = rootFile(settings.data).data
    const origin = (): string => String(statSync(table, { bigint: true, throwIfNoEntry: false })?.birthtimeNs)
    await under('data_refused', async () => {
      const last = identityIn(settings.data)
      const isEmbedded = embedding !== undefined
      if (!isEmbedded && last?.name === settings.name && last.cluster === settings.cluster)
        await setAsideIfHealed(settings.data, log)
      checkGeneration(settings.data, last?.generation)
      checkRootIsThere(settings.data)
      const warning = existsSync(table) ? undefined : checkMissingTable(settings.data, isEmbedded || isAloneIn(settings.data))
      if (warning !== undefined) {
        log.warn({}, warning)
        embedding?.warn('CARILLON_FILES_MOVED', warning)
      }
      if (last?.clean === false && last.origin !== origin()) await checkCopy(settings.data, log)
      // An existing member of a cluster keeps its files' names, so that it can go back to the release before.
      // So does a store that a command opens, since its program may still use that release.
      if (last === undefined ? isEmbedded || isInProgram : isEmbedded && isInProgram) renameStateFiles(settings.data)
    })
    const identity = await under('data_refused', () =>
      openIdentity(settings.data, {
        cluster: settings.cluster,
        name: settings.name,
        randomUint32: () => randomInt(2 ** 32),
        wallMs: () => systemClock.wallMs(),
        origin,
        threads: dataThreadsOf(settings),
        peers: peersOf(settings.data, embedding !== undefined),
        // A vnode that has lost its records must not continue its old epoch.
        storeIsEmpty: !existsSync(table)
      })
    )
    const departure = departureOf(settings.data, identity.uid)
    if (departure !== undefined) throw new HostStartError('departed', departure)
    const refusal = relocationOf(settings.data, identity.uid, settings.dc) ?? unspokenOf(settings.data, identity.uid, version)
    if (refusal !== undefined) throw new HostStartError('data_refused', refusal)
    // The flags of `carillon host` are meant for the host, so its threads get them all.
    const launch = isInProgram ? ownLaunch(process) : undefined
    const host = new RunningHost(settings, tls, log, lock, identity, launch, embedding)
    const founds = embedding === undefined && foundsCluster(settings)
    await host.start()
    if (founds) log.info({ cluster: settings.cluster }, foundingText(settings))
    if (embedding !== undefined) saveSettings(settings, log)
    return host
  } catch (error) {
    lock.release()
    throw error
  }
}

/** The log levels with which a host starts. */
export function levelsOf({ logLevel, logParts }: Pick<HostSettings, 'logLevel' | 'logParts'>): PartLevels {
  const overrides: Partial<Record<LogPart, LogLevel>> = {}
  for (const entry of logParts) {
    const [part, name] = entry.split('=')
    const level = logLevels.find(each => each === name)
    if (level !== undefined) overrides[logPartOf(part)] = level
  }
  return new PartLevels(logLevel, overrides)
}

/** How often a long check of a copied table logs its progress. */
const checkReportMs = 10_000

function checkCopy(directory: string, log: Log): Promise<void> {
  let reportedMs = systemClock.now()
  return checkCopiedTable(directory, (bytes, fileBytes) => {
    if (systemClock.now() - reportedMs < checkReportMs) return
    reportedMs = systemClock.now()
    log.info({ bytes, fileBytes }, 'checking the table, which was copied from a running host')
  })
}
