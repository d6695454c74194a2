import { checkServerIdentity, type ConnectionOptions, type PeerCertificate } from 'node:tls'
import type { TlsOptions } from 'nats'

/**
 * Certificates and keys of a connection, as PEM texts. They are read for each connection attempt, so that their owner may replace
 * them.
 */
export interface TlsMaterial {
  /** Trusted certificate authorities; undefined: those that Node trusts. */
  readonly ca?: string | undefined
  /** Certificate for servers that ask for one; requires `key`. */
  readonly cert?: string | undefined
  readonly key?: string | undefined
  /** Names accepted in a server's certificate, in addition to those in the addresses. */
  readonly names?: readonly string[] | undefined
  /** Whether the server expects the TLS handshake before it sends its greeting. */
  readonly handshakeFirst?: boolean | undefined
}

/** Absolute paths of the files that a nats-server reads. */
export interface ServerTlsFiles {
  readonly caFile: string
  readonly certFile: string
  readonly keyFile: string
  /** Whether applications must also show a certificate of the CA; hosts always must. */
  readonly asksClients: boolean
}

/**
 * Options that require TLS: the connection fails if the server offers none. The certificate must match one of the named servers.
 * By default the client would expect "localhost" for any server given by its IP address.
 */
export function natsTls(material: TlsMaterial, servers: string | readonly string[]): { readonly tls: TlsOptions } {
  const named = (typeof servers === 'string' ? [servers] : servers).flatMap(url => hostnameOf(url) ?? [])
  const wanted = [...new Set([...named, ...(material.names ?? [])])]
  const tls: TlsOptions & Pick<ConnectionOptions, 'minVersion' | 'checkServerIdentity'> = {
    minVersion: 'TLSv1.2',
    handshakeFirst: material.handshakeFirst === true,
    checkServerIdentity: (_: string, certificate: PeerCertificate): Error | undefined => {
      const errors = wanted.map(name => checkServerIdentity(name, certificate))
      return errors.includes(undefined) ? undefined : errors[0]
    }
  }
  // The client reads these at each connection.
  for (const part of ['ca', 'cert', 'key'] as const)
    if (material[part] !== undefined) Object.defineProperty(tls, part, { enumerable: true, get: () => material[part] })
  return { tls }
}

/** Why TLS kept a connection from opening: `not offered`, or Node's code. Undefined if the error has another cause. */
export function tlsFailureOf(error: Error): string | undefined {
  let root = error
  for (let depth = 0; depth < 8 && root.cause instanceof Error; depth++) root = root.cause
  const { code } = root as NodeJS.ErrnoException
  if (code !== undefined && /CERT|ALTNAME|SSL|TLS|SIGNED|SIGNATURE|ISSUER/.test(code)) return code
  return /'tls'/.test(error.message) ? 'not offered' : undefined
}

/** The same material with other `names`. Without any, a server's certificate must match the name in its address. */
export function withNames(material: TlsMaterial, names: readonly string[]): TlsMaterial {
  return Object.create(material, { names: { value: names, enumerable: true } }) as TlsMaterial
}

/** The same material for a thread's endpoint, which greets before the handshake and must show a certificate for its own name. */
export function forEndpoints(material: TlsMaterial): TlsMaterial {
  return Object.create(withNames(material, []), { handshakeFirst: { value: false, enumerable: true } }) as TlsMaterial
}

/** Host name without brackets; undefined if `url` is not an address. */
export function hostnameOf(url: string): string | undefined {
  // URL would keep invalid host names under a scheme that it does not know.
  const text = url.replace(/^(?:(?:nats|tls|nats-route):)?\/\//, '')
  if (!URL.canParse(`http://${text}`)) return undefined
  return new URL(`http://${text}`).hostname.replace(/^\[|\]$/g, '')
}

/** `HOST:PORT`, with brackets around an IPv6 address. */
export function hostPort(host: string, port: number): string {
  return `${host.includes(':') ? `[${host}]` : host}:${port}`
}
