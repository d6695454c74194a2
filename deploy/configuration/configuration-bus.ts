import { applies } from './setting-change.ts'
import { filePath, Type } from './setting-types.ts'

/** Settings for external NATS servers, in the format of `configuration-schema.ts`. */
export const busSettings = {
  busServers: Type.Array(Type.String({ pattern: '^(nats|tls)://[^\\s,/@]+$', allowed: 'nats://HOST:PORT' }), {
    key: 'bus.servers',
    default: [],
    maxItems: 64,
    allowed: 'a list of at most 64 of nats://HOST:PORT',
    onChange: applies('Hosts on different buses do not reach each other, so move all of them together.'),
    description:
      'External NATS servers to use. If one is written with `tls://`, TLS is required of all. Empty: each host runs its own nats-server.'
  }),
  busUser: Type.String({
    key: 'bus.user',
    default: '',
    pattern: '^([\\x21-\\x7e]{1,512})?$',
    allowed: '1 to 512 printable ASCII characters without spaces',
    onChange: applies(),
    description: 'User name for `bus.servers`.'
  }),
  busPassword: Type.String({
    key: 'bus.password',
    default: '',
    pattern: '^([\\x21-\\x7e]{1,512})?$',
    allowed: '1 to 512 printable ASCII characters without spaces',
    secret: true,
    onChange: applies(),
    description: 'Password of `bus.user`.'
  }),
  busToken: Type.String({
    key: 'bus.token',
    default: '',
    pattern: '^([\\x21-\\x7e]{1,512})?$',
    allowed: '1 to 512 printable ASCII characters without spaces',
    secret: true,
    onChange: applies(),
    description: 'Token for `bus.servers`, instead of a user.'
  }),
  busCredsFile: filePath(
    applies(),
    '`.creds` file for `bus.servers`, with a JWT and a seed. It is read again at each login.',
    'bus.credsFile'
  ),
  busNkeyFile: filePath(
    applies(),
    'File with the seed of an nkey for `bus.servers`. It is read again at each login.',
    'bus.nkeyFile'
  ),
  busTlsCa: filePath(
    applies(),
    'Authorities (PEM) of the certificates of `bus.servers`. Empty: `tls.ca`, or without it those that Node trusts.',
    'bus.tls.ca'
  ),
  busTlsCert: filePath(applies(), 'Certificate (PEM) for `bus.servers` that ask for one. Empty: `tls.cert`.', 'bus.tls.cert'),
  busTlsKey: filePath(applies(), 'Private key (PEM) of `bus.tls.cert`.', 'bus.tls.key'),
  busTlsHandshakeFirst: Type.Boolean({
    key: 'bus.tls.handshakeFirst',
    default: false,
    allowed: 'true or false',
    onChange: applies(),
    description: 'Whether `bus.servers` expect the TLS handshake before their greeting, as they do with `handshake_first`.'
  })
}
