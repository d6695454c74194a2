import { open } from 'node:fs/promises'
import { shaped } from '../../ops/reply-shape.ts'
import type { Cluster } from './cluster.ts'
import { CommandFailure } from '../terminal.ts'

interface Download {
  /** Name of the admin request that fetches one piece of the file. */
  readonly request: string
  readonly host: string
  readonly id: string
  readonly path: string
  /** Whether only the owner may read the file. */
  readonly isPrivate?: boolean
  readonly timeoutMs: number
}

/** Downloads a file from a host, piece by piece. @returns its size in bytes */
export async function downloadFile(cluster: Cluster, download: Download): Promise<number> {
  const { request, host, id, path, isPrivate = false, timeoutMs } = download
  const file = await open(path, 'w', isPrivate ? 0o600 : 0o666)
  try {
    // The file may already exist, with other permissions.
    if (isPrivate) await file.chmod(0o600)
    for (let offset = 0; ; ) {
      const reply = await cluster.admin(request, { host, id, offset }, timeoutMs)
      const { size, bytes_base64: text } = shaped<{ size: number; bytes_base64: string }>(reply, 'bytes_base64', request)
      const bytes = Buffer.from(text, 'base64')
      if (bytes.length === 0 && offset < size)
        throw new CommandFailure(`${path} is incomplete, ${offset} of ${size} bytes: run the command again`)
      await file.write(bytes)
      offset += bytes.length
      if (offset >= size) return size
    }
  } finally {
    await file.close()
  }
}
