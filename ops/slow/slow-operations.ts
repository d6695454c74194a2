import { limits } from '../../model/limits.ts'
import { operation } from '../operation.ts'
import { describedAs, parameter } from '../parameter.ts'
import { json, schema } from '../schema.ts'

const { text, number, flag, choice, objects, orNull } = schema

const listedDefault = 20

const span = {
  step: choice(['door', 'queue', 'turn', 'read', 'write', 'flush', 'datacenter']),
  host: text('A host, the other datacenter, or client'),
  role: orNull(choice(['primary', 'fallback', 'joining', null])),
  start_ms: number('Time since the client sent the request'),
  ms: orNull(number('null if the step had not ended')),
  hedge: flag('Whether the replica was asked because others were slow'),
  trouble: text('Why the step failed; empty if it did not')
}

export const slowOperations = {
  slow: operation({
    summary: 'Requests that were slow or failed, with what each replica did',
    route: 'GET /api/v1/slow',
    right: 'operator',
    effect: 'reads',
    parameters: {
      host: parameter.hostOrAll('Only requests that this host coordinated. Default: all hosts'),
      order: describedAs(text('latest or slowest. Default: latest'), parameter.choice(['latest', 'slowest'], 'latest')),
      limit: describedAs(
        text(`Maximum number of requests, 1 to ${limits.slowRequestsListedMax}. Default: ${listedDefault}`),
        parameter.whole(1, limits.slowRequestsListedMax, listedDefault)
      ),
      id: parameter.text('Only the request with this id')
    },
    reply: json('Slow requests', {
      requests: objects({
        id: text(),
        at: text('When the client sent it'),
        operation: choice(['get', 'put', 'delete']),
        bucket: text(),
        key: text('Missing if the key is not text'),
        key_base64: text('Only if the key is not text'),
        ms: number('Time until the reply'),
        code: orNull(text('Code of the error; null if the request succeeded')),
        detail: text(),
        host: text('Host of the coordinator'),
        door: choice(['http', 'nats', 'client', 'host']),
        door_host: orNull(text()),
        spans: objects(span, 'Steps of the request, in the order in which they began')
      }),
      hosts: objects({
        host: text(),
        reached: flag('Whether it answered'),
        slow_request_ms: orNull(number('Its setting slowRequestMs'))
      })
    }),
    errors: [400, 404],
    handle: (admin, { host, order, limit, id = '' }) => admin.slow(host, { order, requestsMax: limit, id })
  })
}
