import { type RequestLimits, requestLimitNames, requestLimitsOf } from '../../api/client/client-options.ts'
import { bad, checkNames, flag } from '../../api/client/operation-options.ts'
import { limits } from '../../model/limits.ts'
import type { Log } from '../../runtime/log.ts'
import { readConfiguration } from '../configuration/configuration.ts'
import type { HostSettings, SettingName } from '../configuration/configuration-schema.ts'
import { type HostLogger, logInto } from '../configuration/host-logger.ts'
import { sharedSettingNames } from './shared-terms.ts'

/** The settings of a host that apply without a network. Their types, defaults and checks are those of the host's schema. */
const hostSettingNames = [...sharedSettingNames, 'placement', 'logLevel', 'logParts'] as const satisfies readonly SettingName[]

type GivenHostSettings = { readonly [P in (typeof hostSettingNames)[number]]?: HostSettings[P] | undefined }

/** See docs/embedding.md. */
export interface OpenOptions extends GivenHostSettings, RequestLimits {
  /** Directory of the data, created if missing. A relative path starts at the working directory. */
  readonly data: string
  /** Name of the host that the directory may become. Default: the name that it has, or `carillon` if it is new. */
  readonly name?: string | undefined
  /** Whether several processes may have the directory open at once. All of them have to set it. Default false. */
  readonly shared?: boolean | undefined
  /** Whether the process may end while no call, feed, watch or lock is active. The store then closes. Default false. */
  readonly allowExitOnIdle?: boolean | undefined
  /** Memory from which the program reads records without a message; 0: none. Default 32 MiB. A shared store has none. */
  readonly readCacheBytes?: number | undefined
  /** Receives the store's log, from `logLevel` up. Default: the log stays in memory, where the admin request `log` finds it. */
  readonly log?: HostLogger | undefined
}

/** The same options, checked and with all defaults. */
export interface OpenSettings {
  /** Its `data` is an absolute path. */
  readonly host: HostSettings
  /** Whether the program chose the host's name. Otherwise a directory keeps the one that it has. */
  readonly isNamed: boolean
  /** A command adopts the holder's options, and renames no files. A program has to agree with the holder. */
  readonly isCommand: boolean
  readonly isShared: boolean
  /** If so, threads, ports and sockets do not keep the process alive. The timers of calls, watches and locks still do. */
  readonly allowsExit: boolean
  readonly readCacheBytes: number
  readonly client: ReturnType<typeof requestLimitsOf> & Pick<HostSettings, 'pairBytesMax'>
  readonly log: Log | undefined
}

/**
 * @throws {BadRequest} an option is unknown, or one of the client's is not valid
 * @throws {ConfigurationError} a setting of the host is not valid
 */
export function openSettings(options: OpenOptions, role: 'program' | 'command' = 'program'): OpenSettings {
  checkNames(options, [
    'data',
    'name',
    'shared',
    'allowExitOnIdle',
    'readCacheBytes',
    'log',
    ...requestLimitNames,
    ...hostSettingNames
  ])
  const { data, name, log } = options
  if (typeof data !== 'string') throw bad('data', data, 'the path of a directory')
  if (name !== undefined && typeof name !== 'string') throw bad('name', name, 'a string')
  const isShared = flag('shared', options.shared) === true
  const { timeoutMs = isShared ? limits.sharedTimeoutMsDefault : undefined } = options
  const requestLimits = requestLimitsOf({ ...options, timeoutMs })
  const chosen = Object.fromEntries(hostSettingNames.map(setting => [setting, options[setting]]))
  // One data thread serves about as many requests as the program's one thread can send.
  const given = { ...chosen, data, name, threads: 1 }
  const { settings: host } = readConfiguration({ hostname: 'carillon', workingDirectory: process.cwd(), given })
  return {
    host,
    isNamed: name !== undefined,
    isCommand: role === 'command',
    isShared,
    allowsExit: flag('allowExitOnIdle', options.allowExitOnIdle) === true,
    readCacheBytes: readCacheBytesOf(options, isShared),
    client: { ...requestLimits, pairBytesMax: host.pairBytesMax },
    log: log === undefined ? undefined : logInto(log, host)
  }
}

function readCacheBytesOf({ readCacheBytes: bytes }: OpenOptions, isShared: boolean): number {
  if (bytes === undefined) return isShared ? 0 : limits.readCacheBytesDefault
  const { readCacheBytesMin: min, readCacheBytesMax: max } = limits
  if (bytes === 0 || (!isShared && Number.isInteger(bytes) && bytes >= min && bytes <= max)) return bytes
  throw bad(
    'readCacheBytes',
    bytes,
    isShared ? '0, since a shared store has no read cache' : `0, or a whole number from ${min} to ${max}`
  )
}
