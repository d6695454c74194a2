import { createHash } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { chmod, mkdir, open, readdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { markedText } from '../../api/file-text.ts'
import { BadManifest, decodeManifest, encodeManifest, type Manifest } from './manifest.ts'
import type { WrittenSegment } from './segment-format.ts'

/** A backup holds all values in plain form, so only its owner may read it. */
export const fileMode = 0o600
export const directoryMode = 0o700

const manifestName = /^(\d{8}T\d{6}Z-[0-9a-f]{4})\.json$/
/** A manifest is first written under its name with this ending. While that file exists, the cut does not count. */
const draftEnding = '.unfinished'

/**
 * Directory that holds a backup. Each file is written once, from start to end, so a mounted object store works too:
 *
 *     cuts/ID.json            manifest of each complete cut, written last
 *     segments/ab/HASH.seg    records, named by the hash of the file; cuts share unchanged ones
 *     unfinished/ID.ndjson    parameters of an interrupted backup; ID.N.ndjson for each partition that it has completed
 */
export class BackupDirectory {
  readonly path: string

  constructor(path: string) {
    this.path = path
  }

  get segments(): string {
    return join(this.path, 'segments')
  }

  get unfinished(): string {
    return join(this.path, 'unfinished')
  }

  segmentPath(hash: string): string {
    return join(this.segments, hash.slice(0, 2), `${hash}.seg`)
  }

  cutPath(id: string): string {
    return join(this.path, 'cuts', `${id}.json`)
  }

  /** Creates the missing parts of the directory, and makes all parts private. */
  async prepare(): Promise<void> {
    for (const name of ['cuts', 'segments', 'unfinished']) {
      await mkdir(join(this.path, name), { recursive: true, mode: directoryMode }).catch(error => {
        if ((error as NodeJS.ErrnoException).code !== 'ENOTDIR') throw error
        throw new BadManifest(
          `${this.path} or one of its parents is a file: specify a directory, which is created if it does not exist`
        )
      })
      // Earlier releases left them readable for all. This fails on file systems without permissions, such as object stores.
      await chmod(join(this.path, name), directoryMode).catch(() => {})
    }
  }

  /** Ids of all cuts, the oldest first. @throws {BadManifest} there is no backup */
  async cuts(): Promise<readonly string[]> {
    const names = await namesIn(join(this.path, 'cuts'))
    if (names === undefined) throw new BadManifest(`${this.path} contains no backup: create one with carillon backup`)
    const all = new Set(names)
    return names
      .filter(name => !all.has(name + draftEnding))
      .flatMap(name => manifestName.exec(name)?.[1] ?? [])
      .sort()
  }

  /** @param id undefined: the latest @throws {BadManifest} the cut does not exist, or is damaged */
  async manifest(id: string | undefined): Promise<Manifest> {
    const cuts = await this.cuts()
    const wanted = id ?? cuts.at(-1)
    if (wanted === undefined) throw new BadManifest(`${this.path} contains no complete backup: create one with carillon backup`)
    if (!cuts.includes(wanted)) {
      const there = cuts.length === 0 ? 'it has no backups' : `it has ${cuts.slice(-10).join(', ')}`
      throw new BadManifest(`there is no backup ${JSON.stringify(wanted.slice(0, 64))} in ${this.path}: ${there}`)
    }
    const bytes = await readFile(this.cutPath(wanted))
    // The checksum covers the content, since an editor may have saved the file in another encoding.
    const manifest = decodeManifest(markedText(bytes) ?? bytes.toString('utf8'), this.cutPath(wanted))
    if (manifest.id !== wanted)
      throw new BadManifest(
        `${this.cutPath(wanted)} is the manifest of backup ${manifest.id}, which does not match its file name`
      )
    return manifest
  }

  async writeManifest(manifest: Manifest): Promise<void> {
    const path = this.cutPath(manifest.id)
    const draft = path + draftEnding
    // After an interruption, the torn manifest has to go before the draft that marks it.
    if ((await readdir(dirname(path))).includes(basename(draft)))
      for (const each of [path, draft]) await rm(each, { force: true })
    await writeOnce(draft, encodeManifest(manifest))
    await moveInto(draft, path)
  }

  /** Paths of all files of the journals of interrupted backups, the latest last. */
  async journals(): Promise<readonly string[]> {
    const names = (await namesIn(this.unfinished)) ?? []
    return names
      .filter(name => /^\d{8}T\d{6}Z-[0-9a-f]{4}(?:\.\d+)?\.ndjson$/.test(name))
      .sort()
      .map(name => join(this.unfinished, name))
  }

  /** Paths of segments that are being written, or whose backup was killed. */
  async unfinishedSegments(): Promise<readonly string[]> {
    const names = (await namesIn(this.segments)) ?? []
    return names.filter(name => /^unfinished-[0-9a-f-]{36}$/.test(name)).map(name => join(this.segments, name))
  }

  /** Whether all segments exist with their original sizes. */
  async has(segments: readonly WrittenSegment[]): Promise<boolean> {
    const sizes = await Promise.all(
      segments.map(({ hash }) =>
        stat(this.segmentPath(hash)).then(
          ({ size }) => size,
          () => -1
        )
      )
    )
    return segments.every(({ bytes }, index) => sizes[index] === bytes)
  }

  /** Hashes of all existing segments. */
  async segmentHashes(): Promise<readonly string[]> {
    const folders = (await namesIn(this.segments)) ?? []
    const names = await Promise.all(
      folders.filter(name => /^[0-9a-f]{2}$/.test(name)).map(folder => namesIn(join(this.segments, folder)))
    )
    return names.flatMap(each => each ?? []).flatMap(name => /^([0-9a-f]{64})\.seg$/.exec(name)?.[1] ?? [])
  }
}

/**
 * Ids sort by time. The last four hex digits are the fraction of the second, random below a millisecond.
 * @param wallMs when the cut began
 */
export function cutIdOf(wallMs: number): string {
  const time = new Date(wallMs).toISOString().replaceAll(/[-:]|\.\d+/g, '')
  const fraction = ((Math.floor(wallMs) % 1_000) + Math.random()) / 1_000
  return `${time}-${Math.floor(fraction * 0x1_0000)
    .toString(16)
    .padStart(4, '0')}`
}

/** Creates a file, and flushes it. After a crash it may be incomplete. */
export async function writeOnce(path: string, content: string | AsyncIterable<Buffer>): Promise<void> {
  const file = await open(path, 'wx', fileMode)
  try {
    await writeFile(file, content)
    await file.sync()
  } finally {
    await file.close()
  }
}

/**
 * Gives a complete file its final name. If the file system cannot rename, the file is copied, and the draft is deleted last. A
 * crash may then leave a torn copy, which the next move to that name replaces.
 */
export async function moveInto(draft: string, path: string): Promise<void> {
  try {
    await rename(draft, path)
  } catch {
    // Object stores refuse with all kinds of codes. If the cause is another one, the copy fails too.
    const present = await hashOfFile(path).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== 'ENOENT') throw error
    })
    // Earlier cuts may share the file, so one with the right content is never touched.
    if (present === undefined || present !== (await hashOfFile(draft))) {
      await rm(path, { force: true })
      await writeOnce(path, chunksOf(draft))
    }
    await rm(draft)
  }
  await syncDirectory(dirname(path))
}

/** Opens the file only once it is read, so that an error always has a listener. */
async function* chunksOf(path: string): AsyncGenerator<Buffer> {
  yield* createReadStream(path)
}

async function hashOfFile(path: string): Promise<string> {
  const hash = createHash('sha256')
  for await (const chunk of chunksOf(path)) hash.update(chunk)
  return hash.digest('hex')
}

/** Makes new names in the directory survive a power loss, if its file system supports that. */
export async function syncDirectory(path: string): Promise<void> {
  const directory = await open(path, 'r')
  try {
    await directory.sync()
  } catch (error) {
    // Mounted object stores have nothing to flush.
    if (!['EINVAL', 'ENOTSUP', 'ENOSYS', 'EPERM', 'EISDIR'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error
  } finally {
    await directory.close()
  }
}

async function namesIn(path: string): Promise<string[] | undefined> {
  try {
    return await readdir(path)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    throw error
  }
}
