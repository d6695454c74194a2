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
      'First of the HTTP ports of the data threads. These ports serve only reads and writes of keys. Data thread 0 listens on this port, thread 1 on the next, and so on. Set it if the single thread that serves `http.port` limits throughput. Each data thread then uses about 5 MB more memory when idle. 0 disables these ports.'
  }),
  opsPort: Type.Integer({
    key: 'http.opsPort',
    default: 0,
    minimum: 0,
    maximum: 65_535,
    allowed: 'a port from 1 to 65535, or 0 for none',
    onChange: applies(),
    description:
      'Second HTTP port for probes, metrics, the console and admin requests, with the same TLS and credentials. It stays responsive when applications overload `http.port`. 0 disables this port.'
  }),
  httpDrainMs: Type.Integer({
    key: 'http.drainMs',
    default: 1_000,
    minimum: 0,
    maximum: limits.httpDrainMsMax,
    onChange: applies(),
    description:
      'Time in milliseconds during which a stopping host fails its readiness probes but still accepts HTTP connections. Set it higher than the time that your load balancer needs to notice. A higher value makes each stop take longer.'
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
      allowed: 'a list of at most 64 https://HOST entries, in lower case and without a path, or *',
      onChange: applies(),
      description:
        'Origins whose web pages may call the HTTP interface (CORS). `*` allows all origins; pages must still send the token, if one is set. If empty, only the host’s own pages are allowed.'
    }
  )
}
