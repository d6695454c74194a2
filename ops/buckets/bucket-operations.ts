import { changeSchemas, propertySchemas } from '../../model/bucket-properties.ts'
import { isObject } from '../../model/value-checks.ts'
import { badRequest } from '../../api/client/errors.ts'
import { jsonTextOf } from '../../api/json-text.ts'
import type { Admin } from '../admin.ts'
import { operation, route } from '../operation.ts'
import { parameter } from '../parameter.ts'
import { type Members, valid } from '../request-members.ts'
import { json, schema } from '../schema.ts'
import type { BucketSizes } from './bucket-sizes.ts'

const { text, texts, whole, number, list, object, objects } = schema

const resizing = object(
  {
    from: list(whole(), 'Earlier values of n, whose owners are still asked'),
    filled: whole('Hosts that have compared their keys with the other owners'),
    hosts: whole(),
    waits_for: texts()
  },
  'Only while n changes'
)

export const bucketName = parameter.requiredText('1 to 64 of A-Z a-z 0-9 _ -')
const changedProperties = parameter.requiredJson<Members>()

async function listBuckets(
  admin: Admin,
  { sizes }: { readonly sizes: boolean }
): Promise<{ readonly buckets: readonly string[] } & Partial<BucketSizes>> {
  return { buckets: await admin.buckets.names(), ...(sizes ? await admin.bucketSizes() : {}) }
}

function propertiesIn(bytes: unknown): Members {
  if (!Buffer.isBuffer(bytes)) throw badRequest('the body is missing: send a JSON object of bucket properties')
  return { properties: JSON.parse(valid(jsonTextOf(bytes))) }
}

/** Lets clients send back the reply of GET unchanged. */
function withoutName(input: unknown, bucket: string): unknown {
  if (!isObject(input) || input['bucket'] !== bucket) return input
  const { bucket: _, ...others } = input
  return others
}

export const bucketOperations = {
  buckets: operation({
    summary: 'Buckets that have properties of their own, and the size of each bucket',
    tag: 'buckets',
    right: 'operator',
    effect: 'reads',
    parameters: { sizes: parameter.flag() },
    handle: listBuckets,
    routes: [
      route({
        route: 'GET /api/v1/buckets',
        parameters: { sizes: parameter.flag('Whether to count keys and bytes, which reads all records', true) },
        reply: json('Names and sizes', {
          buckets: texts(),
          sizes: objects({ bucket: text(), keys: whole(), bytes: whole() }),
          coverage: number('Share of the partitions that were counted in time')
        }),
        errors: [400, 503],
        handle: listBuckets
      })
    ]
  }),
  'bucket-get': operation({
    summary: "A bucket's properties",
    route: 'GET /api/v1/buckets/:bucket',
    tag: 'buckets',
    right: 'bucket',
    effect: 'reads',
    parameters: { bucket: bucketName },
    reply: json('Properties', { ...propertySchemas, resizing }),
    errors: [400],
    handle: async (admin, { bucket }) => ({ bucket, ...(await admin.buckets.properties(bucket)) })
  }),
  'bucket-set': operation({
    summary: "Change some properties of a bucket; null resets one to the cluster's default",
    tag: 'buckets',
    right: 'operator',
    effect: 'changes',
    parameters: { bucket: bucketName, properties: changedProperties },
    handle: async (admin, { bucket, properties }) => ({ bucket, ...(await admin.buckets.set(bucket, properties)) }),
    routes: [
      route({
        route: 'PUT /api/v1/buckets/:bucket',
        parameters: { bucket: bucketName, properties: changedProperties },
        body: { schema: object(changeSchemas), read: propertiesIn },
        reply: json('All properties after the change', { ...propertySchemas, resizing }),
        errors: [400],
        handle: async (admin, { bucket, properties }) => ({
          bucket,
          ...(await admin.buckets.set(bucket, withoutName(properties, bucket)))
        })
      })
    ]
  }),
  'bucket-remove': operation({
    summary: "Reset a bucket's properties to the cluster's defaults; the stored values stay",
    route: 'DELETE /api/v1/buckets/:bucket',
    tag: 'buckets',
    right: 'operator',
    effect: 'changes',
    parameters: { bucket: bucketName },
    reply: { status: 204, description: 'The bucket has no properties of its own any more' },
    errors: [400, 503],
    handle: async (admin, { bucket }) => ({ bucket, ...(await admin.buckets.reset(bucket)) })
  })
}
