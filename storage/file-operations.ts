import fs from 'node:fs'

type Done = (error: NodeJS.ErrnoException | null) => void

/** File system operations of the commit log. Tests replace them to simulate failing disks. */
export interface FileOperations {
  open(path: string, flags: number, done: (error: NodeJS.ErrnoException | null, fd: number) => void): void
  write(
    fd: number,
    buffer: Buffer,
    offset: number,
    length: number,
    position: number,
    done: (error: NodeJS.ErrnoException | null, written: number) => void
  ): void
  fdatasync(fd: number, done: Done): void
  fsync(fd: number, done: Done): void
  ftruncate(fd: number, length: number, done: Done): void
  rename(from: string, to: string, done: Done): void
  unlink(path: string, done: Done): void
  close(fd: number, done: Done): void
}

export const diskOperations: FileOperations = fs

/**
 * The flag with which each write to a file returns only once it is durable; 0 if the system has none. On macOS, `O_DSYNC` leaves
 * the data in the drive's cache. Only `F_FULLFSYNC` empties that, and Node's fsync and fdatasync use it.
 */
export const directFlag = process.platform === 'darwin' ? 0 : (fs.constants.O_DSYNC ?? 0)

/** Windows refuses to flush a folder. There, as in SQLite, changes of names are left to the journal of NTFS. */
export const canFlushFolders = process.platform !== 'win32'

/** Writes the whole buffer, since a single call may write only a part of it without an error. */
export function writeWhole(files: FileOperations, fd: number, buffer: Buffer, position: number, done: Done): void {
  const writeFrom = (from: number): void =>
    files.write(fd, buffer, from, buffer.length - from, position + from, (error, written) => {
      if (error || from + written >= buffer.length) return done(error)
      if (written === 0) return done(new Error(`the disk accepted only ${from} of ${buffer.length} bytes`))
      writeFrom(from + written)
    })
  writeFrom(0)
}

/**
 * Makes files that were created, renamed or deleted in a directory survive a power loss. It uses fsync, because ext4 does not
 * count a new name in a directory as data. After fdatasync a reused segment could still have its old name, and recovery would
 * skip it.
 */
export function syncDirectory(files: FileOperations, directory: string, done: Done): void {
  if (!canFlushFolders) return done(null)
  files.open(directory, fs.constants.O_RDONLY, (error, fd) => {
    if (error) return done(error)
    files.fsync(fd, syncError => files.close(fd, closeError => done(syncError ?? closeError)))
  })
}
