import type { TlsMaterial } from '../../bus/nats/nats-tls.ts'
import { pemOfText } from '../../api/file-text.ts'
import type { HostSettings } from '../configuration/configuration-schema.ts'
import { fileError, textOfFile } from '../security/host-secrets.ts'
import { certificatesIn, privateKeyOf } from '../security/host-tls.ts'

/** Enough for an operating system's file of all public authorities. */
const fileBytesMax = 1024 * 1024

/**
 * TLS between a host and its nats-servers. The files of `bus.tls` are read at each login, so they can be renewed without a restart.
 * @param cluster the cluster's own, which applies where `bus.tls` sets nothing
 * @returns undefined if TLS is not required
 * @throws {Error} a sentence that names the unreadable file
 */
export function busTlsOf(host: HostSettings, cluster: TlsMaterial | undefined): TlsMaterial | undefined {
  const { busServers, busTlsCa, busTlsCert, busTlsKey, busTlsHandshakeFirst: handshakeFirst } = host
  if (busTlsCa === '' && busTlsCert === '' && !handshakeFirst)
    return cluster ?? (busServers.some(server => server.startsWith('tls://')) ? {} : undefined)
  const part = (name: 'ca' | 'cert' | 'key', path: string): PropertyDescriptor => ({
    enumerable: true,
    get: path === '' ? () => cluster?.[name] : latestText(path, `bus.tls.${name}`)
  })
  const parts = { ca: part('ca', busTlsCa), cert: part('cert', busTlsCert), key: part('key', busTlsKey) }
  return Object.defineProperties({ handshakeFirst, names: busTlsCa === '' ? cluster?.names : undefined }, parts)
}

/** Checks the files of `bus.tls`. @throws {Error} a sentence that names the file and the problem */
export function checkBusTls(host: HostSettings): void {
  const { ca, cert, key } = busTlsOf(host, undefined) ?? {}
  if (ca !== undefined) certificatesIn(ca, { key: 'bus.tls.ca', path: host.busTlsCa })
  if (cert === undefined || key === undefined) return
  const file = { key: 'bus.tls.cert', path: host.busTlsCert }
  const [leaf] = certificatesIn(cert, file)
  if (leaf?.checkPrivateKey(privateKeyOf(key, { key: 'bus.tls.key', path: host.busTlsKey })) !== true)
    throw fileError(file, `which does not match the key in ${host.busTlsKey} (bus.tls.key)`)
}

function latestText(path: string, key: string): () => string {
  const read = (): string => pemOfText(textOfFile(path, key, fileBytesMax))
  let latest = read()
  return () => {
    try {
      // With an empty text for `ca`, Node would trust the public authorities.
      latest = read() || latest
    } catch {
      // The file is being replaced.
    }
    return latest
  }
}
