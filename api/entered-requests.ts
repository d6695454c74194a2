import type { Counter, Metrics } from '../runtime/metrics/metrics.ts'

/** Counts requests at the host that their client has chosen. `request_seconds` counts them at an owner, wherever they came in. */
export function enteredRequests(metrics: Pick<Metrics, 'counter'>, protocol: 'nats' | 'http'): Counter {
  const help = 'Requests for keys that plain NATS and HTTP clients sent to this host; each operation of a batch counts as one'
  return metrics.counter('requests_entered_total', help, { protocol })
}
