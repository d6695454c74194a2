import { type FileHandle, readFile, readlink } from 'node:fs/promises'
import { dirname } from 'node:path'
import { flushFolder } from '../directory/durable-file.ts'

/**
 * Frees a file of the table that has lost its name. LMDB lets child processes inherit its files, and their
 * space would stay taken for as long as those run. So the file is emptied, unless it has a link or a thread still maps it.
 */
export async function freeRemovedFile(file: FileHandle, formerPath: string): Promise<void> {
  try {
    // A power cut must not give an empty file its name back.
    await flushFolder(dirname(formerPath))
    const { nlink, ino } = await file.stat({ bigint: true })
    // On some file systems, maps show another inode.
    const name = await readlink(`/proc/self/fd/${file.fd}`, 'latin1')
    const isSame = (map: string): boolean => map.includes(` ${ino} `) || map.endsWith(name)
    if (nlink === 0n && !(await readFile('/proc/self/maps', 'latin1')).split('\n').some(isSame)) await file.truncate()
  } catch {
    // Only Linux lists the maps. The last process that closes the file frees it.
  }
}
