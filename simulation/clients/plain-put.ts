import type { PutRequest } from '../../actors/coordinator/coordinator-protocol.ts'

/** A put without conditions or context, and with the bucket's settings. */
export function plainPut({ key, value, replyTo }: Pick<PutRequest, 'key' | 'value' | 'replyTo'>): PutRequest {
  return {
    kind: 'put',
    key,
    value,
    contentType: '',
    context: undefined,
    mode: 'put',
    ifMatch: '',
    ttlSeconds: 0,
    options: {},
    hops: 0,
    replyTo
  }
}
