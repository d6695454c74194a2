import { existsSync, readdirSync, statSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { Store } from '../../api/client/store.ts'
import { printable } from '../../api/wording.ts'
import { nameFile } from '../../deploy/configuration/configuration.ts'
import { clusterFileIn } from '../../deploy/disk/cluster-file.ts'
import { NeededKeys, readRecordKeys } from '../../deploy/disk/host-encryption.ts'
import { lastSettingsIn } from '../../deploy/embedded/last-settings.ts'
import { openSettings } from '../../deploy/embedded/open-options.ts'
import { openParts } from '../../deploy/embedded/open-store.ts'
import { sharingRefusal } from '../../deploy/embedded/shared-folder.ts'
import type { StoreParts } from '../../deploy/embedded/shared-store.ts'
import { HostStartError, isPlain } from '../../deploy/host-start-error.ts'
import { isGone } from '../../model/membership/membership.ts'
import { identityIn } from '../../storage/directory/host-identity.ts'
import { keyIdOf } from '../../storage/records/record-cipher.ts'
import { stateFile } from '../../storage/directory/state-files.ts'
import { VersionedFileError } from '../../storage/directory/versioned-file.ts'
import { type ClientEnvironment, CommandFailure, type Terminal } from '../terminal.ts'
import type { Cluster } from './cluster.ts'
import { StoreCluster } from './store-cluster.ts'

/** Parsed values of `addDirectoryOptions`. */
export interface DirectoryFlags {
  readonly data?: string
  readonly storageKeysFile?: string
  readonly pairBytesMax?: number
  readonly json?: boolean
  /** Set by commands that add data: a missing or empty directory becomes a store. */
  readonly mayCreate?: boolean
  /** Default of `pairBytesMax` for such a store. */
  readonly newPairBytesMax?: number
}

/** The embedded store in a directory, as the commands see a cluster. */
export async function clusterIn(path: string, terminal: Terminal, flags: DirectoryFlags): Promise<Cluster> {
  const { ports, client } = await openDirectory(path, terminal, flags)
  return new StoreCluster({
    silent: [],
    store: async () => new Store(ports, client),
    admin: (name, request, timeoutMs) => ports.admin(name, request, timeoutMs),
    close: ports.close
  })
}

/**
 * Opens a store as one more process that shares it: the command joins its holder, or becomes the holder.
 * @throws {CommandFailure} the directory is not a store that this user can open now
 */
export async function openDirectory(path: string, terminal: Terminal, flags: DirectoryFlags): Promise<StoreParts> {
  const data = resolve(path)
  let missing: readonly string[] = []
  try {
    checkOwner(data)
    const isNew = identityIn(data) === undefined
    if (isNew) checkNew(data, flags.mayCreate === true)
    else checkAlone(data)
    const given = await givenKeys(flags, terminal.environment)
    const ids = isNew ? [...given.keys()] : new NeededKeys(data).newestFirst
    missing = ids.filter(id => !given.has(id))
    // The first key encrypts. If the store does not use it already, it would lock the program out.
    const usable = ids.length === 0 || missing.length > 0 ? [] : [...new Set([ids[0]!, ...given.keys()])]
    const storageKeys = usable.map(id => given.get(id)).join(',')
    const last = lastSettingsIn(data)
    const { pairBytesMax = isNew ? flags.newPairBytesMax : last.pairBytesMax } = flags
    const shared = sharingRefusal() === undefined
    const parts = await openParts(openSettings({ ...last, data, shared, storageKeys, pairBytesMax }, 'command'))
    const say = (remark: string) =>
      terminal.errors.write(`${flags.json === true ? JSON.stringify({ remark }) : printable(remark)}\n`)
    if (isNew) await say(`created a new store in ${data}`)
    if (ids.length === 0 && given.size > 0)
      await say(`warning: the store in ${data} is not encrypted, so the encryption keys are ignored`)
    if (flags.pairBytesMax !== undefined && flags.pairBytesMax !== parts.client.pairBytesMax)
      await say(
        `warning: the store is already open, so --pair-bytes-max is ignored and the existing limit of ${parts.client.pairBytesMax} bytes applies`
      )
    return parts
  } catch (error) {
    if (error instanceof HostStartError) throw new CommandFailure(refusalText(error, data, missing))
    throw error instanceof VersionedFileError || isPlain(error) ? new CommandFailure(error.message) : error
  }
}

/** Even a read creates files, and the program could not open those of another user. */
function checkOwner(data: string): void {
  const directory = statSync(data, { throwIfNoEntry: false })
  if (directory?.isDirectory() === false) throw new CommandFailure(`${data} is a file: specify the directory of a store`)
  const self = process.geteuid?.()
  if (directory === undefined || self === undefined) return
  // A mounted volume often belongs to root and is writable for others. Its files then show who runs the program.
  const isVolume = directory.uid === 0 && (directory.mode & 0o022) !== 0
  const owner = isVolume ? (statSync(stateFile(data, 'identity'), { throwIfNoEntry: false })?.uid ?? self) : directory.uid
  if (owner !== self)
    throw new CommandFailure(
      `${data} belongs to user ${owner}, and this command runs as user ${self}: run the command as the owner, for example with sudo -u '#${owner}'`
    )
}

function checkNew(data: string, mayCreate: boolean): void {
  const isThere = existsSync(data)
  if (!mayCreate)
    throw new CommandFailure(
      `${data} ${isThere ? 'holds no store' : 'does not exist'}: specify the directory that the program passes to openStore`
    )
  const names = isThere ? readdirSync(data) : []
  // Another process may be creating the store right now. It begins with `shared`, and then takes the lock.
  if (!names.includes('lock.held') && names.some(name => !['shared', 'lost+found'].includes(name) && !name.startsWith('.')))
    throw new CommandFailure(`${data} holds other files, but no store: specify a store, or a new or empty directory`)
}

function checkAlone(data: string): void {
  const members = clusterFileIn(data)
    .load()
    ?.members.filter(({ state }) => !isGone(state))
  // A host that has not reached its seeds yet would found a cluster of its own. Only programs leave the name.
  const isAlone = members === undefined ? existsSync(join(data, nameFile)) : members.length === 1 && members[0]!.standing === 'up'
  if (!isAlone)
    throw new CommandFailure(
      `${data} belongs to a host of a cluster, and holds only that host's replicas: connect to the running cluster with --servers`
    )
}

/** The keys in base64, by their ids. The flag overrides the environment. */
async function givenKeys(flags: DirectoryFlags, environment: ClientEnvironment): Promise<ReadonlyMap<string, string>> {
  const { storageKeys = '', storageKeysFile = '', storageKeysCommand = '' } = environment
  const keys = await readRecordKeys({
    storageKeys,
    storageKeysFile: flags.storageKeysFile ?? storageKeysFile,
    storageKeysCommand
  })
  return new Map(keys.map(key => [keyIdOf(key), Buffer.from(key).toString('base64')]))
}

/** @param missing ids of keys that the records need. A command that joins a holder needs none, so they are not checked earlier */
function refusalText({ code, message, holder }: HostStartError, data: string, missing: readonly string[]): string {
  if (code === 'data_in_use' && holder !== undefined)
    return `${data} is in use by ${holder}, which does not share it: stop that program, or change it to call openStore with shared: true. If the program is a Carillon host, connect with --servers`
  if (code === 'data_refused' && missing.length > 0)
    return `the store in ${data} is encrypted, and key ${missing.join(' and key ')} was not given: pass the program's keys with --storage-keys-file or CARILLON_STORAGE_KEYS`
  return message
}
