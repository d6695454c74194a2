import { execFile } from 'node:child_process'
import { chmodSync, chownSync, existsSync, renameSync, rmSync, statfsSync, statSync, writeFileSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { promisify } from 'node:util'
import { localFileSystems, systemPath } from '../directory/kernel-lock.ts'
import { failureOf } from '../directory/pinned-files.ts'
import { lockBytesOf, type TableFile } from './table.ts'

const programMsMax = 10_000
let hasWarned = false

/**
 * Gives files on Btrfs lock files that are changed in place. Each read changes LMDB's mapped lock file. Btrfs would copy the page,
 * and on a full disk that kills the process (SIGBUS). Only an empty file takes the attribute, so other lock files are replaced.
 * The data files do not get it, since they would lose their checksums.
 *
 * If this fails, the files can still be opened, and the process emits one warning.
 * @param files on one file system; none may be open
 */
export async function prepareLockFiles(files: readonly TableFile[]): Promise<void> {
  if (files[0] === undefined || !isOnBtrfs(dirname(files[0].lock))) return
  try {
    const present = files.map(({ lock }) => resolve(lock)).filter(existsSync)
    const listing = present.length === 0 ? '' : await run('lsattr', present)
    const ready = new Set([...listing.matchAll(/^\S*C\S* (.*)$/gm)].map(([, path]) => path))
    await replaceLocks(files.filter(({ lock }) => !ready.has(resolve(lock))))
  } catch (error) {
    for (const file of files) failureOf(() => rmSync(newLockOf(file), { force: true }))
    if (hasWarned) return
    hasWarned = true
    const why = (error as Error).message.trim().split('\n').at(-1)
    process.emitWarning(
      `copy-on-write could not be turned off for ${files[0].lock} (${why}), so a full disk may kill this process: install e2fsprogs or free some space, then restart the host`,
      { code: 'CARILLON_COPY_ON_WRITE' }
    )
  }
}

async function replaceLocks(files: readonly TableFile[]): Promise<void> {
  if (files.length === 0) return
  for (const file of files) writeFileSync(newLockOf(file), '', { mode: 0o664 })
  await turnOffCopying(files.map(newLockOf))
  for (const file of files) {
    const [path, old] = [newLockOf(file), statSync(file.lock, { throwIfNoEntry: false })]
    // LMDB would leave holes, which need space when a reader first uses them.
    writeFileSync(path, Buffer.alloc(lockBytesOf(file)), { flag: 'r+' })
    if (old !== undefined) {
      chmodSync(path, old.mode)
      if (process.getuid?.() === 0) chownSync(path, old.uid, old.gid)
    }
    renameSync(path, file.lock)
  }
}

async function turnOffCopying(paths: readonly string[]): Promise<void> {
  const change = (...attributes: string[]): Promise<string> => run('chattr', [...attributes, ...paths])
  try {
    await change('+C')
  } catch {
    // Btrfs refuses while a file has its folder's setting for compression, on or off. Older versions of chattr lack `m`.
    await change('-c', '-m').catch(() => change('-c'))
    await change('+C')
  }
}

function newLockOf({ lock }: TableFile): string {
  return resolve(`${lock}.new`)
}

export function isOnBtrfs(path: string): boolean {
  return process.platform === 'linux' && existsSync(path) && statfsSync(path).type === localFileSystems.btrfs
}

/** Node cannot read or set the attributes of files. */
async function run(program: string, args: readonly string[]): Promise<string> {
  return (await promisify(execFile)(program, args, { env: { PATH: systemPath() }, timeout: programMsMax })).stdout
}
