import {
  chmodSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  unlinkSync,
  writeFileSync
} from 'node:fs'
import { dirname, join } from 'node:path'
import { mayBeRunning, type ProcessName } from '../../storage/directory/directory-lock.ts'
import { lockFile } from '../../storage/directory/kernel-lock.ts'
import { dataFailure } from '../disk/data-room.ts'
import { HostStartError } from '../host-start-error.ts'
import { isGuestName } from '../threads/embedded-bus.ts'

/*
 * The folder `shared` in a data directory, which only its owner may enter:
 *   socket     where the holder listens
 *   holder     locked by the store that runs the host, or is starting it
 *   guest-ID   one for each open store: its process, and the opening that its locks name
 */
const folderOf = (data: string): string => join(data, 'shared')

/** The limit of macOS; that of Linux is 107. Node 20 truncates a longer path without an error. */
const socketPathBytesMax = 103

/** Why this platform cannot share a store; undefined if it can. */
export function sharingRefusal(): string | undefined {
  if (process.platform !== 'win32') return undefined
  return 'shared: true is not available on Windows, where Node cannot restrict a pipe to its owner: run carillon host, and use connect'
}

/** Creates the folder if it is missing. @throws {HostStartError} it cannot be used, or belongs to another user */
export function prepareFolder(data: string): void {
  const refusal = sharingRefusal()
  if (refusal !== undefined) throw new HostStartError('failed', refusal)
  const folder = folderOf(data)
  try {
    mkdirSync(folder, { recursive: true, mode: 0o700 })
    const found = lstatSync(folder)
    const user = process.geteuid!()
    if (!found.isDirectory()) throw new HostStartError('data_unusable', `${folder} is a link: remove it`)
    if (found.uid !== user && !(user === 0 && found.uid === lstatSync(`${data}/`).uid))
      throw new HostStartError('data_unusable', `${folder} belongs to user ${found.uid}: run this process as that user`)
    if ((found.mode & 0o077) !== 0) chmodSync(folder, 0o700)
  } catch (error) {
    throw dataFailure(error, data, 'data') ?? error
  }
}

/** Calls `use` with a path to the socket that is short enough. The path is valid until the result settles. */
export async function withSocketPath<T>(data: string, use: (path: string) => Promise<T>): Promise<T> {
  const path = join(folderOf(data), 'socket')
  if (Buffer.byteLength(path) <= socketPathBytesMax) return await use(path)
  let short: string
  try {
    // The path in TMPDIR may be too long itself.
    short = mkdtempSync('/tmp/carillon-')
  } catch (cause) {
    const text = `${path} is over the limit of ${socketPathBytesMax} bytes for a socket path, and a shorter link to it cannot be created in /tmp: choose a shorter path`
    throw new HostStartError('data_unusable', text, { cause })
  }
  try {
    symlinkSync(folderOf(data), join(short, 'shared'))
    return await use(join(short, 'shared', 'socket'))
  } finally {
    rmSync(short, { recursive: true, force: true })
  }
}

/** Closes the socket to other users, if the file system can. virtiofs cannot, but the folder keeps them out as well. */
export function restrictSocket(path: string): void {
  try {
    chmodSync(path, 0o600)
  } catch (error) {
    if ((statSync(dirname(path)).mode & 0o077) !== 0) throw error
  }
}

/** Tells one holder's socket from another's; undefined if there is none. */
export function socketInode(data: string): bigint | undefined {
  return unlessMissing(() => lstatSync(join(folderOf(data), 'socket'), { bigint: true }).ino)
}

/** Only for the host that has the lock of the directory. */
export function removeSocket(data: string): void {
  unlessMissing(() => unlinkSync(join(folderOf(data), 'socket')))
}

/**
 * Decides which store starts the host, so that the others need not start threads only to be refused.
 * @returns a descriptor to close when the host has ended; undefined if another store was first
 * @throws {HostStartError} the kernel cannot lock the file
 */
export function electHolder(data: string): number | undefined {
  const locked = lockFile(join(folderOf(data), 'holder'))
  if (locked !== 'unsupported') return locked === 'busy' ? undefined : locked
  const text = `shared: true requires a file lock, but ${data} cannot be locked: install flock, and use a local file system`
  throw new HostStartError('data_unusable', text)
}

interface GuestRecord {
  readonly process: ProcessName
  readonly opening: string
}

/** The record is not flushed, since no guest outlives the machine. Only for the host that has the lock of the directory. */
export function recordGuest(data: string, guest: string, record: GuestRecord): void {
  writeFileSync(join(folderOf(data), guest), JSON.stringify(record))
}

/** Call once the guest holds no locks. */
export function forgetGuest(data: string, guest: string): void {
  rmSync(join(folderOf(data), guest), { force: true })
}

/**
 * Removes the records of guests whose process has ended. Only for the host that has the lock of the directory.
 * @returns the opening of the remaining guests, which a new host has to continue, since they may hold locks
 */
export function continuedOpening(data: string): string | undefined {
  let opening: string | undefined
  for (const guest of unlessMissing(() => readdirSync(folderOf(data)))?.filter(isGuestName) ?? []) {
    const record = unlessMissing(() => JSON.parse(readFileSync(join(folderOf(data), guest), 'utf8')) as GuestRecord | null)
    if (typeof record?.process?.pid === 'number' && mayBeRunning(record.process)) opening = record.opening
    else forgetGuest(data, guest)
  }
  return opening
}

/**
 * An incomplete record counts as missing, because its guest was never told the opening. So does a folder that another user has
 * left behind, which must not prevent an open without `shared`.
 */
function unlessMissing<T>(read: () => T): T | undefined {
  try {
    return read()
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (error instanceof SyntaxError || code === 'ENOENT' || code === 'ENOTDIR' || code === 'EACCES') return undefined
    throw error
  }
}
