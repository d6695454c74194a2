import { mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { ServerTlsFiles } from '../../bus/nats-tls.ts'
import type { HostTls } from '../security/host-tls.ts'

const prefix = 'tls-'

/**
 * Copies the host's three files for its nats-server, into a folder that only this user can read. The originals may be replaced
 * one by one at any time. With the copies, the server only reads files that were checked, even after a restart.
 */
export async function copyForServer(directory: string, { material, asksClients }: HostTls): Promise<ServerTlsFiles> {
  await mkdir(directory, { recursive: true, mode: 0o700 })
  const folder = await mkdtemp(join(directory, prefix))
  const files = { caFile: join(folder, 'ca.pem'), certFile: join(folder, 'cert.pem'), keyFile: join(folder, 'key.pem') }
  await writeFile(files.caFile, material.ca, { mode: 0o600 })
  await writeFile(files.certFile, material.cert, { mode: 0o600 })
  await writeFile(files.keyFile, material.key, { mode: 0o600 })
  return { ...files, asksClients }
}

/** Removes all copies except those in use. @param used undefined if none is in use */
export async function removeOtherCopies(directory: string, used: ServerTlsFiles | undefined): Promise<void> {
  const kept = used === undefined ? undefined : dirname(used.certFile)
  const names = await readdir(directory).catch(() => [])
  const others = names.filter(name => name.startsWith(prefix)).map(name => join(directory, name))
  for (const each of others) if (each !== kept) await rm(each, { recursive: true, force: true })
}
