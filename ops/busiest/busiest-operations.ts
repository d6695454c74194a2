import { operation } from '../operation.ts'
import { parameter } from '../parameter.ts'
import { json, schema } from '../schema.ts'

const { text, texts, whole, number, list, object, objects } = schema

const load = {
  requests: whole(),
  bytes: whole('Size of the values that were sent and received'),
  errors: whole('Failed or refused requests')
}
const sharedLoad = object({ ...load, share: number('Share of all load, 0 to 1. A request counts as much as 4 KiB') })
const requests = object({ requests: whole(), share: number('Share of all requests, 0 to 1') })
const perMinute = list(whole(), 'In the last 60 minutes, oldest first')
const bucket = { bucket: text(), minute: requests, hour: requests, requests_per_minute: perMinute }

export const busiestOperations = {
  busiest: operation({
    summary: 'What causes most of the load: the busiest clients, buckets and keys of the last minute and of the last hour',
    route: 'GET /api/v1/busiest',
    right: 'operator',
    effect: 'reads',
    parameters: { host: parameter.hostOrAll('Default: all hosts together') },
    reply: json('The busiest', {
      hosts: texts('Hosts whose load is included'),
      silent: texts('Hosts that did not answer'),
      total: object({ minute: object(load), hour: object(load) }),
      clients: objects({
        client: text('The name that the application has set, or else its address'),
        addresses: texts(),
        minute: sharedLoad,
        hour: sharedLoad,
        requests_per_minute: perMinute
      }),
      buckets: objects(bucket),
      keys: objects(
        { ...bucket, key: text(), key_base64: text('Instead of key, if it is not text') },
        'Requests are estimated if there are many'
      )
    }),
    errors: [404],
    handle: (admin, { host }) => admin.busiest(host)
  })
}
