import { applies } from './setting-change.ts'
import { filePath, Type } from './setting-types.ts'

/** Settings for external NATS servers, in the format of `configuration-schema.ts`. */
export const busSettings = {
  busServers: Type.Array(Type.String({ pattern: '^(nats|tls)://[^\\s,/@]+$', allowed: 'nats://HOST:PORT' }), {
    key: 'bus.servers',
    default: [],
    maxItems: 64,
    allowed: 'a list of at most 64 nats://HOST:PORT entries',
    onChange: applies('Hosts on different buses cannot reach each other, so move all of them together.'),
    description:
      'External NATS servers to use. If any address starts with `tls://`, TLS is required for all of them. If empty, each host runs its own nats-server.'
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
    description: 'Token for `bus.servers`, as an alternative to a user name and password.'
  }),
  busCredsFile: filePath(
    applies(),
    '`.creds` file for `bus.servers`, with a JWT and a seed. It is read again at each login.',
    'bus.credsFile'
  ),
  busNkeyFile: filePath(
    applies(),
    'File containing an nkey seed for `bus.servers`. It is read again at each login.',
    'bus.nkeyFile'
  ),
  busTlsCa: filePath(
    applies(),
    'CA certificates (PEM) for verifying `bus.servers`. If empty, `tls.ca` is used, or if that is not set either, the authorities that Node trusts.',
    'bus.tls.ca'
  ),
  busTlsCert: filePath(
    applies(),
    'Client certificate (PEM), if `bus.servers` require one. If empty, `tls.cert` is used.',
    'bus.tls.cert'
  ),
  busTlsKey: filePath(applies(), 'Private key (PEM) of `bus.tls.cert`.', 'bus.tls.key'),
  busTlsHandshakeFirst: Type.Boolean({
    key: 'bus.tls.handshakeFirst',
    default: false,
    allowed: 'true or false',
    onChange: applies(),
    description: 'Whether `bus.servers` expect the TLS handshake before their greeting, as they do with `handshake_first`.'
  })
}
