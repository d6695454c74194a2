import { lstat, rm } from 'node:fs/promises'
import { dirname } from 'node:path'
import { WorkFailure } from '../work-failure.ts'
import { type BackupDirectory, syncDirectory } from './backup-directory.ts'
import { isFromFuture } from './cut-choice.ts'
import { BadManifest } from './manifest.ts'

/** What a prune keeps and deletes. Cuts are ids, the oldest first. */
export interface PrunePlan {
  readonly kept: readonly string[]
  readonly deleted: readonly string[]
  /** Kept cuts that began in the future, so that their place in the order is unknown. */
  readonly misdated: readonly string[]
  /** Segments that no kept cut lists, and what failed backups left behind. */
  readonly files: readonly { readonly path: string; readonly bytes: number }[]
  /** When each journal was last written. */
  readonly journals: ReadonlyMap<string, number>
}

/** Files that are deleted at once, between two checks that no backup has begun. */
const batchFilesMax = 32

/**
 * Keeps the latest `keep` good cuts of each cluster and each `--bucket`, and all later ones. A cut is good unless it is partial,
 * lacks a file, or began in the future. It lists all its segments itself, so it does not need its parent.
 * @throws {WorkFailure} the directory has no cut, a manifest cannot be read, or a backup may be running
 */
export async function planPrune(directory: BackupDirectory, keep: number, nowMs = Date.now()): Promise<PrunePlan> {
  // Journals first: a backup writes its manifest before it removes its journal, so one of the two is seen.
  const journals = await journalsOf(directory)
  const ids = await directory.cuts()
  if (ids.length === 0) throw new WorkFailure(`${directory.path} contains no complete backup, so nothing was deleted`)
  const [kept, deleted, misdated]: [string[], string[], string[]] = [[], [], []]
  const goodCuts = new Map<string, number>()
  const needed = new Set<string>()
  let latestMs = 0
  for (const id of ids.toReversed()) {
    const cut = await directory.manifest(id).catch((error: unknown) => {
      if (!(error instanceof BadManifest)) throw error
      throw new WorkFailure(
        `${error.message}. Nothing was deleted: restore that file, or move it elsewhere to abandon that backup`
      )
    })
    if (!isFromFuture(cut, nowMs)) latestMs ||= Date.parse(cut.began)
    const series = `${cut.cluster_id} ${cut.bucket ?? ''}`
    const good = goodCuts.get(series) ?? 0
    if (good >= keep) {
      deleted.unshift(id)
      continue
    }
    kept.unshift(id)
    const segments = cut.parts.flatMap(part => part.segments)
    for (const { hash } of segments) needed.add(hash)
    if (isFromFuture(cut, nowMs)) misdated.unshift(id)
    else if (!cut.isPartial && (await directory.has(segments))) goodCuts.set(series, good + 1)
  }
  // A backup counts as given up if it has made no progress since a later, completed one began.
  for (const [path, writtenMs] of journals)
    if (!(writtenMs < latestMs))
      throw new WorkFailure(
        `a backup is running or was interrupted, so nothing was deleted: complete a backup first, or empty ${dirname(path)} if no backup is running`
      )
  const unused = (await directory.segmentHashes()).filter(hash => !needed.has(hash)).map(hash => directory.segmentPath(hash))
  const files = []
  for (const path of [...new Set(unused), ...(await directory.unfinishedSegments()), ...journals.keys()]) {
    const file = await statOf(path)
    if (file?.isFile() === true) files.push({ path, bytes: file.size })
  }
  return { kept, deleted, misdated, files, journals }
}

/**
 * Deletes manifests before segments, so an interruption leaves only whole cuts. There is no lock, since object stores have none:
 * it stops as soon as a backup writes, and a backup checks its segments before it completes.
 * @throws {WorkFailure} a backup has begun or continued since the plan was made
 */
export async function prune(directory: BackupDirectory, { kept, deleted, files, journals }: PrunePlan): Promise<void> {
  const known = new Set([...kept, ...deleted])
  const remove = async (paths: readonly string[]): Promise<void> => {
    const isWritten = [...(await journalsOf(directory))].some(([path, writtenMs]) => journals.get(path) !== writtenMs)
    if (isWritten || (await directory.cuts()).some(id => !known.has(id)))
      throw new WorkFailure('a backup started in the meantime, so pruning stopped: run it again when the backup is complete')
    await Promise.all(paths.map(path => rm(path, { force: true })))
  }
  await remove(deleted.map(id => directory.cutPath(id)))
  await syncDirectory(dirname(directory.cutPath(kept[0]!)))
  // Journals go last, since they show whether their backups continue.
  const segments = files.map(({ path }) => path).filter(path => !journals.has(path))
  for (let at = 0; at < segments.length; at += batchFilesMax) await remove(segments.slice(at, at + batchFilesMax))
  await remove(files.map(({ path }) => path).filter(path => journals.has(path)))
}

async function journalsOf(directory: BackupDirectory): Promise<Map<string, number>> {
  const journals = new Map<string, number>()
  for (const path of await directory.journals()) {
    const file = await statOf(path)
    if (file !== undefined) journals.set(path, file.mtimeMs)
  }
  return journals
}

/** @returns undefined if the file is gone */
function statOf(path: string) {
  return lstat(path).catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return undefined
    throw error
  })
}
