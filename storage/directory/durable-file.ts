import { closeSync, fsyncSync, openSync, renameSync, writeFileSync } from 'node:fs'
import { open, rename } from 'node:fs/promises'
import { dirname } from 'node:path'
import { canFlushFolders } from '../file-operations.ts'
import { HeldDirectory } from './held-directory.ts'

/**
 * Replaces a small file atomically: after a crash, either the old or the new content is complete. The new content is durable on
 * return.
 * @param mode permissions of the new file
 */
export function replaceFile(path: string, content: string | Uint8Array, mode = 0o666): void {
  HeldDirectory.checkAround(path)
  replaceUnheldFile(path, content, mode)
}

/** Like `replaceFile`, for a caller that has made sure itself that the path leads into the right directory. */
export function replaceUnheldFile(path: string, content: string | Uint8Array, mode = 0o666): void {
  const temporary = `${path}.new`
  const fd = openSync(temporary, 'w', mode)
  try {
    // If the disk fills up, this throws, whereas `writeSync` may write only a part and return.
    writeFileSync(fd, content)
    fsyncSync(fd)
  } finally {
    closeSync(fd)
  }
  renameSync(temporary, path)
  HeldDirectory.wrote(path, content)
  flushFolderNow(dirname(path))
}

/** Like `flushFolder`, but blocks the thread. */
export function flushFolderNow(path: string): void {
  if (!canFlushFolders) return
  const directory = openSync(path, 'r')
  try {
    fsyncSync(directory)
  } finally {
    closeSync(directory)
  }
}

/** Like `replaceFile`, but does not block the thread. Until it ends, a `HeldDirectory` may take the file for changed. */
export async function replaceFileLater(path: string, content: string, mode = 0o666): Promise<void> {
  HeldDirectory.checkAround(path)
  const temporary = `${path}.new`
  const file = await open(temporary, 'w', mode)
  try {
    await file.writeFile(content)
    await file.sync()
  } finally {
    await file.close()
  }
  // The flush may have taken long.
  HeldDirectory.checkAround(path)
  await rename(temporary, path)
  HeldDirectory.wrote(path, content)
  await flushFolder(dirname(path))
}

/** Makes the content of a file durable. Windows flushes only files that are open for writing. */
export function flushFile(path: string): Promise<void> {
  return flush(path, process.platform === 'win32' ? 'r+' : 'r')
}

/** Makes the names in a folder durable. */
export async function flushFolder(path: string): Promise<void> {
  if (canFlushFolders) await flush(path, 'r')
}

async function flush(path: string, flags: string): Promise<void> {
  const file = await open(path, flags)
  try {
    await file.sync()
  } finally {
    await file.close()
  }
}
