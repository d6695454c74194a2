import { spawnSync } from 'node:child_process'
import { closeSync, constants, openSync, statfsSync } from 'node:fs'
import { isShortage } from '../../model/descriptor-shortage.ts'

const forWriting = constants.O_RDWR | constants.O_CREAT
const bsdExclusive = 0x20 | constants.O_NONBLOCK

/** Flags with which `open` itself takes the lock: `O_EXLOCK`, and on Windows libuv's `UV_FS_O_EXLOCK`. Node has no names for them. */
const lockingFlags: Partial<Record<NodeJS.Platform, number>> = {
  darwin: bsdExclusive,
  freebsd: bsdExclusive,
  openbsd: bsdExclusive,
  win32: 0x1000_0000
}

/** Linux's numbers of the file systems whose locks are known to exclude. */
export const localFileSystems = {
  ext4: 0xef53,
  xfs: 0x5846_5342,
  btrfs: 0x9123_683e,
  zfs: 0x2fc1_2fc1,
  f2fs: 0xf2f5_2010,
  tmpfs: 0x0102_1994,
  overlay: 0x794c_7630
}

/**
 * Whether a lock in this directory certainly has only one holder. In a folder that Docker Desktop mounts, one file can have two
 * inodes in the kernel, each with a lock of its own.
 */
export function hasReliableLocks(directory: string): boolean {
  return process.platform !== 'linux' || Object.values(localFileSystems).includes(statfsSync(directory).type)
}

/**
 * Locks a file against all other processes and threads, in any container, without waiting. The kernel releases the lock when the
 * descriptor is closed or the process ends. The file must never be deleted, or two holders could each lock a file of that name.
 * @returns the descriptor; `busy` if the lock has another holder; `unsupported` if this system or file system has no such locks
 */
export function lockFile(path: string): number | 'busy' | 'unsupported' {
  const flags = lockingFlags[process.platform]
  if (flags === undefined) return lockByProgram(openSync(path, forWriting, 0o660))
  try {
    return openSync(path, forWriting | flags, 0o660)
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code === 'EAGAIN' || code === 'EBUSY') return 'busy'
    if (code === 'ENOTSUP') return 'unsupported'
    throw error
  }
}

/**
 * Node cannot call flock(2), but util-linux and BusyBox have a program that does. The lock belongs to the open file, which the
 * program shares with this process, so it outlasts the program.
 */
function lockByProgram(fd: number): number | 'busy' | 'unsupported' {
  const env = { PATH: systemPath() }
  const { status, stderr, error } = spawnSync('flock', ['-n', '3'], { stdio: ['ignore', 'ignore', 'pipe', fd], env })
  if (status === 0) return fd
  closeSync(fd)
  if (error !== undefined && isShortage(error)) throw error
  // BusyBox ends with 1 after any error, but is silent only about a conflict.
  return status === 1 && stderr.length === 0 ? 'busy' : 'unsupported'
}

/** A PATH that finds the system's programs, even if this process has none. */
export function systemPath(): string {
  return ['/usr/bin', '/bin', process.env['PATH']].filter(Boolean).join(':')
}
