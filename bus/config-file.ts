import { rename, stat, writeFile } from 'node:fs/promises'

/** Spaces at the end of the file. They reserve room on the disk for a longer text. */
const spareBytes = 16 * 1024

/**
 * Replaces the configuration file of a nats-server; only its owner can read it. If no new file can be made, the existing one is
 * overwritten, so that users can lose their access even while the disk is full. That is not atomic, which is safe because the
 * file is written again before each start and reload.
 * @throws {Error} if neither way works
 */
export async function writeConfigFile(path: string, text: string): Promise<void> {
  try {
    await writeFile(`${path}.new`, text + ' '.repeat(spareBytes), { mode: 0o600 })
    await rename(`${path}.new`, path)
  } catch (error) {
    const existing = await stat(path).catch(() => undefined)
    const leftBytes = (existing?.size ?? 0) - Buffer.byteLength(text)
    if (leftBytes < 0) throw error
    await writeFile(path, text + ' '.repeat(leftBytes), { flag: 'r+' })
  }
}
