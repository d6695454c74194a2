import { InvalidArgumentError, Option, type Command } from 'commander'
import type { QuorumOptions } from '../actors/coordinator/coordinator-protocol.ts'
import {
  optionRows,
  optionsBySide,
  type Side,
  type SpeltOption,
  timeoutOption as timeout,
  ttlFromText,
  ttlOption as timeToLive,
  ttlSecondsFrom,
  usualOf
} from '../actors/coordinator/option-table.ts'
import { serversIn, shownServer } from '../api/server-list.ts'
import { printable } from '../api/wording.ts'
import { isFault } from '../model/fault.ts'
import { bucketFault, keyFault } from '../model/key.ts'
import { limits } from '../model/limits.ts'
import { ttlIn, unixTimeHint } from '../model/unix-time.ts'
import { ageOf } from '../ops/age-text.ts'
import type { ClusterOptions, Cluster, RequestOptions } from './connection/cluster.ts'
import { type CredentialFlags, natsAccessOf, tlsOf, tokenOf } from './connection/credentials.ts'
import type { DirectoryFlags } from './connection/directory-store.ts'
import { sharedGroups } from './help-layout.ts'
import { UsageError, type Terminal } from './terminal.ts'
import { bytesOfBase64, keyOfLine } from './text/pair-text.ts'
import { type SilentHost, silenceText } from './text/silent-host.ts'
import { checkSeconds } from '../api/client/duration-warnings.ts'

const namesMax = 64

/** Parses a comma-separated list of host names and IP addresses. */
export function addressesOf(text: string): readonly string[] {
  const names = text
    .split(',')
    .map(name => name.trim())
    .filter(name => name !== '')
  const isValid = names.every(name => /^(?:\*\.)?[0-9A-Za-z](?:[0-9A-Za-z.:-]{0,251}[0-9A-Za-z])?$|^::1$/.test(name))
  if (!isValid || names.length === 0 || names.length > namesMax)
    throw new InvalidArgumentError(`Expected 1 to ${namesMax} host names or IP addresses, separated by commas.`)
  return [...new Set(names)]
}

/** Parsed values of the connection options. */
export interface ConnectionFlags extends CredentialFlags, DirectoryFlags {
  readonly servers?: readonly string[]
  readonly cluster?: string
  readonly connectTimeout: number
  readonly json?: boolean
}

/** Parsed values of `addAdminOptions`. */
export interface AdminFlags extends ConnectionFlags {
  readonly timeout: number
}

/** Parsed values of `addKeyOptions`. */
export interface KeyFlags {
  readonly bucket: string
  readonly keyBase64?: boolean
}

/** Parsed values of `addWaitOptions`. */
export interface WaitFlags {
  readonly wait?: boolean
  readonly within: number
}

export interface QuorumFlags extends QuorumOptions {
  readonly timeout: number
}

/** Parsed values of `addDataOptions`. */
export type DataFlags = ConnectionFlags & QuorumFlags

/** NATS port of the single host, then those of the first three hosts of `npm start`. */
export const defaultServers: readonly string[] = Object.freeze([7420, 7421, 7422, 7423].map(port => `nats://127.0.0.1:${port}`))
const connectTimeoutMsDefault = 2_000
const serversMax = 64
const shownBoundMax = 1_000_000

/** Adds `--servers --token --cluster --connect-timeout --json`, for every command that talks to a cluster. */
export function addConnectionOptions(command: Command): Command {
  return command
    .optionsGroup(sharedGroups.connection)
    .option(
      '--servers <URLS>',
      `comma-separated NATS addresses, of which only one has to respond (default: ${defaultServers[0]}, then ports 7421 to 7423; or CARILLON_SERVERS)`,
      serversOf
    )
    .option(
      '--token <TOKEN>',
      'token to authenticate with: preferably a user’s token, though the cluster’s also works (or CARILLON_TOKEN, which other users of the machine cannot see)'
    )
    .option('--token-file <FILE>', 'read the token from this file (or CARILLON_TOKEN_FILE)')
    .option('--creds <FILE>', 'a user’s .creds file, for your own NATS servers (or CARILLON_CREDS)')
    .option('--nkey <FILE>', 'file containing an nkey seed, for your own NATS servers (or CARILLON_NKEY)')
    .option(
      '--inbox-prefix <PREFIX>',
      'inbox prefix to use instead of _INBOX, for your own NATS servers (or CARILLON_INBOX_PREFIX)'
    )
    .option('--tls-ca <FILE>', 'PEM file with the cluster’s CA certificates; makes TLS mandatory (or CARILLON_TLS_CA)')
    .option('--tls-cert <FILE>', 'PEM file with a client certificate, if the cluster requires one (or CARILLON_TLS_CERT)')
    .option('--tls-key <FILE>', 'PEM file with the private key of the client certificate (or CARILLON_TLS_KEY)')
    .option(
      '--tls-handshake-first',
      'start with the TLS handshake, for your own NATS servers that set handshake_first; makes TLS mandatory'
    )
    .option('--cluster <NAME>', 'the cluster’s name (default: carillon; or CARILLON_CLUSTER)', clusterOf)
    .addOption(
      wholeOption('--connect-timeout <MS>', 'time to wait for a connection to a host, in milliseconds', 1, 60_000).default(
        connectTimeoutMsDefault
      )
    )
    .optionsGroup('Options:')
    .option('--json', 'print the output as JSON')
}

/** Adds `--data` and its options. They exclude the options that name a cluster or log in to one. */
export function addDirectoryOptions(command: Command): Command {
  const forCluster = [
    'servers',
    'token',
    'tokenFile',
    'creds',
    'nkey',
    'inboxPrefix',
    'tlsCa',
    'tlsCert',
    'tlsKey',
    'tlsHandshakeFirst',
    'cluster',
    'connectTimeout'
  ]
  const limit =
    'with --data: maximum size of a key and its value, if the store is closed (default: the limit that the store last used)'
  return command
    .addOption(
      new Option('--data <DIR>', 'use the embedded store in this directory, which must be closed or opened as shared').conflicts(
        forCluster
      )
    )
    .option(
      '--storage-keys-file <FILE>',
      'with --data: file containing the store’s encryption keys (or CARILLON_STORAGE_KEYS, as for a host)'
    )
    .addOption(wholeOption('--pair-bytes-max <BYTES>', limit, 1, limits.pairBytesCeiling))
    .hook('preAction', () => {
      const { data, timeout: timeoutMs } = command.opts<AdminFlags>()
      if (data === '') throw new UsageError('--data is empty: specify the directory of a store')
      if (data === undefined) refuseUnused(command, ['--storage-keys-file', '--pair-bytes-max'], 'without --data')
      else if (command.getOptionValueSource('timeout') === 'default')
        command.setOptionValueWithSource('timeout', Math.max(timeoutMs, limits.sharedTimeoutMsDefault), 'default')
    })
}

/** Adds `--timeout` and the connection options, for commands that send admin requests. */
export function addAdminOptions(command: Command, timeoutMs: number = limits.requestTimeoutMsDefault): Command {
  return addConnectionOptions(command.addOption(timeoutOption().default(timeoutMs)))
}

/** Adds `--wait` and `--within`. */
export function addWaitOptions(command: Command, description: string, secondsDefault: number): Command {
  return command
    .option('--wait', description)
    .addOption(
      wholeOption('--within <SECONDS>', 'with --wait: maximum time to wait, in seconds', 1, 604_800).default(secondsDefault)
    )
}

/** @param printsReceipt whether the command has `--receipt` */
export function addQuorumOptions(command: Command, side: Side, printsReceipt = false): Command {
  for (const option of optionsBySide[side])
    if (printsReceipt || option.member !== 'receipt')
      command.addOption(renamed(quorumOption(option), option.member).helpGroup(sharedGroups.quorum))
  return command.addOption(timeoutOption())
}

/** Adds the quorum and connection options, for commands that read or write keys. */
export function addDataOptions(command: Command, side: Side, printsReceipt = false): Command {
  return addConnectionOptions(addQuorumOptions(command, side, printsReceipt))
}

function quorumOption({ name, flags = `--${name}`, about, type }: SpeltOption): Option {
  if (type.kind === 'whole') return wholeOption(`${flags} <N>`, about, type.min, type.max)
  if (type.kind === 'choice') return new Option(`${flags} <LEVEL>`, about).choices(type.values)
  return type.usual ? new Option(`--no-${name}`, `do not ${about}`) : new Option(flags, about)
}

/** For commands that handle a single key. */
export function ifMatchOption(): Option {
  return new Option(
    '--if-match <ETAG>',
    'proceed only if the value has this ETag, as printed by a read or write with --json; * matches any value'
  )
}

/** Warns of a Unix time in place of a `ttl`, in the form of a command. The client then gives no warning of its own. */
export function checkTtl({ errors }: Terminal, bucket: string, ttl: unknown, placeOf = ttlIn): void {
  checkSeconds(ttl, placeOf, bucket, text => void errors.write(`warning: ${text}\n`))
}

/** Parses the value of `--ttl`, or an argument in its place. */
export function ttlArgument(text: string): number | string {
  const ttl = ttlFromText(text)
  if (ttlSecondsFrom(ttl) === undefined) throw new InvalidArgumentError(`Expected ${timeToLive.expected}${unixTimeHint(text)}.`)
  return ttl
}

/** `--ttl`, for commands that write a single key. */
export function ttlOption(): Option {
  return new Option('--ttl <SECONDS>', `${timeToLive.about} (default: the bucket’s setting)`).argParser(ttlArgument)
}

/** @param extraMs added to the default, for a request that the host answers only after a wait */
export function timeoutOption(extraMs = 0): Option {
  return wholeOption('--timeout <MS>', timeout.about, timeout.type.min, timeout.type.max)
    .default(limits.requestTimeoutMsDefault + extraMs)
    .helpGroup(sharedGroups.connection)
}

/** `--bucket <NAME>`, validated. */
export function bucketOption(description = 'name of the bucket'): Option {
  return new Option('-b, --bucket <NAME>', description).default('default').argParser(bucketName)
}

/** Adds `--bucket` and `--key-base64`, for commands that take KEY. */
export function addKeyOptions(command: Command): Command {
  return command.addOption(bucketOption()).option('--key-base64', 'decode KEY from base64 or base64url')
}

/** For options that may be repeated. */
export function oneMore(text: string, before: readonly string[] = []): readonly string[] {
  return [...before, text]
}

/** An option that takes a whole number within bounds. The help shows them, unless they are too wide to matter. */
export function wholeOption(flags: string, description: string, min: number, max: number): Option {
  return new Option(flags, max > shownBoundMax ? description : `${description} [${min} to ${max}]`).argParser(text => {
    const value = /^[0-9]{1,15}$/.test(text) ? Number(text) : Number.NaN
    if (!(value >= min && value <= max)) throw new InvalidArgumentError(`Expected a whole number from ${min} to ${max}.`)
    return value
  })
}

/**
 * Refuses options that would have no effect.
 * @param flags long names, such as `--within`
 * @param when ends the sentence "… has no effect", such as `without --wait`
 * @throws {UsageError} one of them is on the command line
 */
export function refuseUnused(command: Command, flags: readonly string[], when: string): void {
  const given = command.options.find(
    option => flags.includes(option.long ?? '') && command.getOptionValueSource(option.attributeName()) === 'cli'
  )
  if (given !== undefined) throw new UsageError(`${given.long} has no effect ${when}: remove it`)
}

export function renamed(option: Option, name: string): Option {
  option.attributeName = () => name
  return option
}

function serversOf(text: string): readonly string[] {
  const servers = serversIn(text)
    .map(server => server.trim())
    .filter(server => server !== '')
  if (servers.length === 0 || servers.length > serversMax)
    throw new InvalidArgumentError(`Expected 1 to ${serversMax} addresses.`)
  for (const server of servers) {
    // A port alone would be taken for an address such as 0.0.28.254.
    if (!/^(?![0-9]{1,5}$)((?:nats|tls):\/\/)?(\[[0-9A-Fa-f:]+\]|[A-Za-z0-9._-]+)(:[0-9]{1,5})?$/.test(server)) {
      // Not an InvalidArgumentError: commander would repeat the value, which may contain a password.
      throw new UsageError(
        `${JSON.stringify(shownServer(server))} is not a NATS address: write nats://HOST:PORT or tls://HOST:PORT, and pass credentials with --token.`
      )
    }
  }
  return servers
}

export function clusterOf(text: string): string {
  if (!/^[A-Za-z0-9_-]{1,64}$/.test(text)) throw new InvalidArgumentError('Expected 1 to 64 characters from A-Z a-z 0-9 _ -.')
  return text
}

/**
 * Connect as the flags, the environment or the defaults say, in that order. The connection is closed after `work`, even if it
 * fails.
 * @param namesSilent name unresponsive hosts on standard error; false if programs read JSON there
 */
export async function withCluster<T>(
  terminal: Terminal,
  flags: ConnectionFlags,
  work: (cluster: Cluster) => Promise<T>,
  namesSilent = true
): Promise<T> {
  const lines: Promise<void>[] = []
  const onSilent = (host: SilentHost): void => {
    if (namesSilent) lines.push(terminal.errors.write(`${printable(silenceText(host))}\n`))
  }
  try {
    const cluster =
      flags.data === undefined
        ? await terminal.connect({ ...clusterOptionsOf(terminal, flags), onSilent })
        : await (await import('./connection/directory-store.ts')).clusterIn(flags.data, terminal, flags)
    try {
      return await work(cluster)
    } finally {
      await cluster.close()
    }
  } finally {
    await Promise.all(lines)
  }
}

export function clusterOptionsOf({ environment }: Terminal, flags: ConnectionFlags): ClusterOptions {
  return {
    servers: flags.servers ?? fromEnvironment('CARILLON_SERVERS', environment.servers, serversOf) ?? defaultServers,
    token: tokenOf(flags, environment),
    tls: tlsOf(flags, environment),
    ...natsAccessOf(flags, environment),
    cluster: flags.cluster ?? fromEnvironment('CARILLON_CLUSTER', environment.cluster, clusterOf) ?? 'carillon',
    connectTimeoutMs: flags.connectTimeout
  }
}

function fromEnvironment<T>(variable: string, text: string, parse: (text: string) => T): T | undefined {
  if (text === '') return undefined
  try {
    return parse(text)
  } catch (error) {
    throw new UsageError(`${variable} is not valid: ${(error as Error).message}`)
  }
}

export function requestOptionsOf(flags: QuorumFlags): RequestOptions {
  const given = optionRows.map(({ member, type }) => [member, flags[member] === usualOf(type) ? undefined : flags[member]])
  return { ...(Object.fromEntries(given) as QuorumOptions), timeoutMs: flags.timeout }
}

/** @param text as `carillon keys` prints it @throws {UsageError} it is empty, too long, or not base64 */
export function keyOfArgument(text: string, isBase64: boolean): Uint8Array {
  const key = isBase64 ? bytesOfBase64(text) : keyOfLine(text)
  if (key === undefined) throw new UsageError(`key ${JSON.stringify(text.slice(0, 80))} is not base64`)
  const wrong = keyFault(key.length)
  if (wrong !== undefined) throw new UsageError(wrong.detail)
  return key
}

/** Parses an argument that names a bucket. */
export function bucketName(text: string): string {
  const wrong = bucketFault(text)
  if (wrong !== undefined) throw new InvalidArgumentError(wrong.detail)
  return text
}

/** @throws {UsageError} `--since` or `--until` is not a valid age */
export function checkAges(
  { clock }: Terminal,
  { since, until }: { readonly since?: string | undefined; readonly until?: string | undefined }
): void {
  for (const [name, text] of Object.entries({ '--since': since, '--until': until })) {
    const age = text === undefined ? 0 : ageOf(name, text, clock.wallMs())
    if (isFault(age)) throw new UsageError(age.detail)
  }
}
