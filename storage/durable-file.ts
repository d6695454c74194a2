import { closeSync, fsyncSync, openSync, renameSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'

/**
 * Replaces a small file atomically: after a crash, either the old or the new content is complete. The new content is durable on
 * return.
 * @param mode permissions of the new file
 */
export function replaceFile(path: string, content: string, mode = 0o666): void {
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
  const directory = openSync(dirname(path), 'r')
  try {
    fsyncSync(directory)
  } finally {
    closeSync(directory)
  }
}
