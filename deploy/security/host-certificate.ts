import { existsSync } from 'node:fs'
import { mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises'
import { join, dirname } from 'node:path'
import type { NatsServer } from '../../bus/server/nats-server.ts'
import type { ServerTlsFiles, TlsMaterial } from '../../bus/nats/nats-tls.ts'
import type { Log } from '../../runtime/log.ts'
import type { Metrics } from '../../runtime/metrics/metrics.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'
import { failureOf, PinnedFiles } from '../../storage/directory/pinned-files.ts'
import type { HostSettings } from '../configuration/configuration-schema.ts'
import type { HostThreads } from '../host-threads.ts'
import { renewTls } from '../threads/thread-settings.ts'
import type { HostTls } from './host-tls.ts'
import { TlsRenewal } from './tls-renewal.ts'

const prefix = 'tls-'

/**
 * Copies the host's three files for its nats-server, into a folder that only this user can read. The originals may be replaced
 * one by one at any time. With the copies, the server only reads files that were checked, even after a restart.
 */
async function copyForServer(directory: string, { material, asksClients }: HostTls): Promise<ServerTlsFiles> {
  await mkdir(directory, { recursive: true, mode: 0o700 })
  const folder = await mkdtemp(join(directory, prefix))
  const files = { caFile: join(folder, 'ca.pem'), certFile: join(folder, 'cert.pem'), keyFile: join(folder, 'key.pem') }
  const copies = { ...files, asksClients }
  await writeMissing(copies, material)
  return copies
}

async function writeMissing(files: ServerTlsFiles, material: HostTls['material']): Promise<void> {
  await mkdir(dirname(files.certFile), { recursive: true, mode: 0o700 })
  for (const part of ['ca', 'cert', 'key'] as const) {
    const path = files[`${part}File`]
    if (!existsSync(path)) await writeFile(path, material[part], { mode: 0o600 })
  }
}

/** Removes all copies except those in use. @param used undefined if none is in use */
async function removeOtherCopies(directory: string, used: ServerTlsFiles | undefined): Promise<void> {
  const kept = used === undefined ? undefined : dirname(used.certFile)
  const names = await readdir(directory).catch(() => [])
  const others = names.filter(name => name.startsWith(prefix)).map(name => join(directory, name))
  for (const each of others) if (each !== kept) await rm(each, { recursive: true, force: true })
}

/** Supplies a host's certificate to all its ports and connections, and applies renewals while the host runs. */
export class HostCertificate {
  /** Certificate for connections of the main thread, and for threads that start. */
  readonly material: TlsMaterial
  readonly asksClients: boolean
  readonly #renewal: TlsRenewal
  readonly #directory: string
  readonly #data: PinnedFiles
  #tls: HostTls
  #files: ServerTlsFiles | undefined
  #nats: NatsServer | undefined
  #threads: HostThreads | undefined

  constructor(host: HostSettings, tls: HostTls, log: Log, metrics: Metrics) {
    this.#tls = tls
    this.material = { ...tls.material }
    this.asksClients = tls.asksClients
    this.#directory = natsDirectoryOf(host)
    this.#data = new PinnedFiles([host.data])
    this.#renewal = new TlsRenewal({ host, tls, clock: systemClock, log, metrics, use: renewed => this.#use(renewed) })
  }

  /** When the certificate in use or a required authority expires, in milliseconds since 1970. */
  get expiresMs(): number {
    return this.#tls.expiresMs
  }

  /** The files with which the host's nats-server starts. */
  async serverFiles(): Promise<ServerTlsFiles> {
    this.#files = await copyForServer(this.#directory, this.#tls)
    await removeOtherCopies(this.#directory, this.#files)
    return this.#files
  }

  /** Writes the copies in use again if another program has removed them. The server reads them at each reload. */
  async restoreCopies(): Promise<void> {
    if (this.#files !== undefined) await writeMissing(this.#files, this.#tls.material)
  }

  /** @param nats undefined if the host uses external NATS servers */
  follow(threads: HostThreads, nats: NatsServer | undefined): void {
    this.#threads = threads
    this.#nats = nats
    this.#renewal.start()
  }

  readNow(): Promise<void> {
    return this.#renewal.readNow()
  }

  stop(): Promise<void> {
    return this.#renewal.stop()
  }

  /** Call after the nats-server has ended. */
  async removeCopies(): Promise<void> {
    if (failureOf(() => this.#data.check()) === undefined) await removeOtherCopies(this.#directory, undefined)
  }

  /** The nats-server comes first, because only it may refuse. In that case, nothing has changed yet. */
  async #use(tls: HostTls): Promise<void> {
    if (this.#nats !== undefined) await this.#reload(this.#nats, tls)
    this.#tls = tls
    renewTls({ tls: this.material }, tls.material)
    await this.#threads?.renewTls(tls.material)
  }

  async #reload(nats: NatsServer, tls: HostTls): Promise<void> {
    this.#data.check()
    const files = await copyForServer(this.#directory, tls)
    try {
      await nats.reload({ tls: files })
      this.#files = files
    } finally {
      await removeOtherCopies(this.#directory, this.#files)
    }
  }
}

export function natsDirectoryOf({ data }: HostSettings): string {
  return join(data, 'nats')
}
