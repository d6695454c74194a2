import { limits } from '../../model/limits.ts'
import { applies } from './setting-change.ts'
import { Type } from './setting-types.ts'

/** Settings of the HTTP interface besides its main port, in the format of `configuration-schema.ts`. */
export const httpDoorSettings = {
  httpThreadsPort: Type.Integer({
    key: 'http.threadsPort',
    default: 0,
    minimum: 0,
    maximum: 65_535 - 64,
    allowed: 'a port from 1 to 65471, or 0 for none',
    onChange: applies(),
    description:
      'First HTTP port of the data threads, which only reads and writes keys. Data thread 0 listens on it, thread 1 on the next port, and so on. Set it if the one thread behind `http.port` limits throughput. Each data thread then takes about 5 MB more memory when idle. 0: none.'
  }),
  opsPort: Type.Integer({
    key: 'http.opsPort',
    default: 0,
    minimum: 0,
    maximum: 65_535,
    allowed: 'a port from 1 to 65535, or 0 for none',
    onChange: applies(),
    description:
      'Second HTTP port for probes, metrics, the console and admin requests, with the same TLS and credentials. It still answers when applications overload `http.port`. 0: none.'
  }),
  httpDrainMs: Type.Integer({
    key: 'http.drainMs',
    default: 1_000,
    minimum: 0,
    maximum: limits.httpDrainMsMax,
    onChange: applies(),
    description:
      'Milliseconds for which a stopping host fails its readiness probes, but still accepts HTTP connections. Set it higher than the time that your load balancer needs to notice. A higher value makes each stop take longer.'
  }),
  corsOrigins: Type.Array(
    Type.String({
      pattern: '^(\\*|[a-z][a-z0-9+.-]*://[^\\sA-Z/?#@,*]+)$',
      allowed: 'https://HOST, as browsers send it, or *'
    }),
    {
      key: 'http.corsOrigins',
      default: [],
      maxItems: 64,
      allowed: 'a list of at most 64 of https://HOST, in lower case and without a path, or *',
      onChange: applies(),
      description:
        'Origins whose web pages may call the HTTP interface (CORS). `*`: all origins; pages still have to send the token, if there is one. Empty: only the host’s own pages.'
    }
  )
}
