import { type Ref, sharedAddressOf } from '../../../bus/bus.ts'
import { hash32 } from '../../../model/hash.ts'
import { traceIdOf } from '../../../runtime/tracing/trace-context.ts'

/**
 * The id of a request in errors, logs and `carillon slow`. A traced request uses its trace id. Otherwise the client and the
 * coordinator each derive the id from the reply address, so it is never sent. A client's address is secret, and the id does not
 * reveal it.
 */
export function requestIdOf({ address, correlation, incarnation }: Ref<never>, traceparent: string | undefined): string {
  if (traceparent !== undefined) return traceIdOf(traceparent)
  const client = hash32(Buffer.from(`${sharedAddressOf(address)} ${incarnation}`, 'latin1'), 0)
  return `${client.toString(36)}-${correlation.toString(36)}`
}
