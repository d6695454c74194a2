import { needRefusal } from '../../model/access/need.ts'
import { changeSchemas, propertySchemas } from '../../model/bucket-properties.ts'
import { fault } from '../../model/fault.ts'
import { isObject } from '../../model/value-checks.ts'
import { badRequest, errorOf } from '../../api/requests/errors.ts'
import { jsonTextOf } from '../../model/json-text.ts'
import { keyEncodings } from '../../api/key-text.ts'
import type { Admin } from '../admin.ts'
import { nextCursor, type Paged, pageOf } from '../list-page.ts'
import { type Effect, httpOperation, operation, route } from '../operation.ts'
import { ignoreRoom, pageCursor, parameter } from '../parameter.ts'
import { keyPartOf, type Members, textOf, valid } from '../../api/request-members.ts'
import { json, schema } from '../schema.ts'
import type { BucketSizes } from './bucket-sizes.ts'

const { text, texts, whole, number, list, object, objects, orNull } = schema

const resizing = object(
  {
    from: list(whole(), 'Earlier values of n, whose owners are still asked'),
    filled: whole('Hosts that have compared their keys with the other owners'),
    hosts: whole(),
    waits_for: texts()
  },
  'Only while n changes'
)

export const bucketName = parameter.requiredText('1 to 64 characters from A-Z a-z 0-9 _ -')
const changedProperties = parameter.requiredJson<Members>()

async function listBuckets(
  admin: Admin,
  { sizes, cursor }: { readonly sizes: boolean; readonly cursor: string | undefined }
): Promise<{ readonly buckets: readonly string[] } & Partial<BucketSizes> & Paged> {
  const configured = new Set(await admin.buckets.names())
  const counted = sizes ? await admin.bucketSizes() : undefined
  const sizeOf = new Map(counted?.sizes.map(size => [size.bucket, size]))
  const all = [...new Set([...configured, ...sizeOf.keys()])].sort().map(name => ({ name, size: sizeOf.get(name) }))
  const { rows, ...next } = pageOf(all, cursor, ({ name }) => name)
  return {
    buckets: rows.map(({ name }) => name).filter(name => configured.has(name)),
    ...(counted && { sizes: rows.flatMap(({ size }) => size ?? []), coverage: counted.coverage }),
    ...next
  }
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

const stepCursor = parameter.text(
  'Runs one step at a time, so that you can show progress. Pass an empty cursor first, and then the cursor of the last reply'
)

/** A step deletes only what the step before has found, so it does no harm if it is repeated or late. */
function effectOfSteps({ cursor }: Members): Effect {
  return typeof cursor === 'string' ? 'idempotent' : 'changes'
}

/** The prefix is required, so that a parameter that was lost on the way does not delete a whole bucket. */
function prefixIn(request: Members): Buffer {
  const prefix = keyPartOf(request, 'prefix')
  if (prefix === undefined) throw badRequest('the request has no prefix: add one, or pass an empty prefix to delete all keys')
  if (/\p{Surrogate}/u.test(textOf(request, 'prefix') ?? '')) throw badRequest('the prefix is not valid text: send it as bytes')
  return prefix
}

export const bucketOperations = {
  buckets: operation({
    summary: 'Buckets that have custom properties, and the size of each bucket',
    tag: 'buckets',
    right: 'operator',
    effect: 'reads',
    parameters: { sizes: parameter.flag(), cursor: pageCursor },
    handle: listBuckets,
    routes: [
      route({
        route: 'GET /api/v1/buckets',
        parameters: {
          sizes: parameter.flag('Whether to count keys and bytes, which queries every partition', true),
          cursor: pageCursor
        },
        reply: json('Names and sizes', {
          buckets: texts(),
          sizes: objects({ bucket: text(), keys: whole(), bytes: whole() }),
          coverage: number('Share of the partitions that were counted in time'),
          cursor: nextCursor
        }),
        errors: [400, 503],
        handle: listBuckets
      })
    ]
  }),
  'bucket-list': httpOperation({
    summary: 'The buckets that the caller may see, with their properties',
    route: 'GET /api/v1/bucket-list',
    tag: 'buckets',
    right: 'reader',
    parameters: {
      figures: parameter.flag(
        'Also return sizes, request counts, and the buckets that have keys but no custom properties; queries every host'
      )
    },
    reply: json('Buckets', {
      buckets: objects({
        bucket: text(),
        properties: object({ ...propertySchemas, resizing }),
        own: texts('Properties that were set'),
        size: object({ keys: whole(), bytes: whole() }, 'For operators, and users who may read the whole bucket'),
        requests: object(
          { minute: whole(), per_minute: list(whole()) },
          'Visible to the same users as `size`, and only for the busiest buckets'
        )
      }),
      defaults: object(propertySchemas),
      coverage: number('Share of the partitions that were counted in time')
    }),
    errors: [400, 503],
    handle: (admin, { figures }, { sender }) => admin.bucketList(sender, figures)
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
    parameters: { bucket: bucketName, properties: changedProperties, ignore_room: ignoreRoom },
    handle: async (admin, { bucket, properties, ignore_room }, { isAwaited }) => ({
      bucket,
      ...(await admin.buckets.set(bucket, properties, ignore_room, isAwaited))
    }),
    routes: [
      route({
        route: 'PUT /api/v1/buckets/:bucket',
        parameters: { bucket: bucketName, properties: changedProperties, ignore_room: ignoreRoom },
        body: { schema: object(changeSchemas), read: propertiesIn },
        reply: json('All properties after the change', { ...propertySchemas, resizing }),
        errors: [400, 507],
        handle: async (admin, { bucket, properties, ignore_room }, { isAwaited }) => ({
          bucket,
          ...(await admin.buckets.set(bucket, withoutName(properties, bucket), ignore_room, isAwaited))
        })
      })
    ]
  }),
  'bucket-remove': operation({
    summary: "Reset a bucket's properties to the cluster's defaults; stored values are kept",
    tag: 'buckets',
    right: 'operator',
    effect: 'changes',
    parameters: { bucket: bucketName, ignore_room: ignoreRoom },
    handle: async (admin, { bucket, ignore_room }, { isAwaited }) => ({
      bucket,
      ...(await admin.buckets.reset(bucket, ignore_room, isAwaited))
    }),
    routes: [
      route({
        route: 'DELETE /api/v1/buckets/:bucket',
        summary: "Reset a bucket's properties to the cluster's defaults; stored values are kept unless drop is true",
        parameters: {
          bucket: bucketName,
          drop: parameter.flag('Delete all keys too; needs the right to write them'),
          ignore_room: ignoreRoom
        },
        reply: { status: 204, description: 'The bucket no longer has custom properties' },
        errors: [400, 503, 507],
        handle(admin, { bucket, drop, ignore_room }, { sender, isAwaited }) {
          if (!drop) return admin.buckets.reset(bucket, ignore_room, isAwaited)
          const why = needRefusal(sender, 'drop', { bucket, prefix: '' })
          if (why !== undefined) throw errorOf(fault('forbidden', why))
          return admin.clears.run({ bucket, prefix: 'drop', cursor: undefined, isAwaited })
        }
      })
    ]
  }),
  'bucket-drop': operation({
    summary: 'Delete all keys of a bucket, and its properties',
    tag: 'buckets',
    right: 'drop',
    effect: effectOfSteps,
    parameters: { bucket: bucketName, cursor: stepCursor },
    handle: (admin, { bucket, cursor }, { isAwaited }) => admin.clears.run({ bucket, prefix: 'drop', cursor, isAwaited })
  }),
  clear: operation({
    summary: 'Delete all keys with a prefix',
    tag: 'buckets',
    right: 'clear',
    effect: effectOfSteps,
    audit: 'never',
    parameters: { bucket: bucketName, prefix: parameter.text(), prefix_base64: parameter.text(), cursor: stepCursor },
    handle: (admin, { bucket, cursor }, { body, isAwaited }) =>
      admin.clears.run({ bucket, prefix: prefixIn(body), cursor, isAwaited }),
    routes: [
      route({
        route: 'DELETE /api/v1/buckets/:bucket/keys',
        notes: 'Without `cursor`, the reply is sent once all keys are deleted, however long that takes.',
        parameters: {
          bucket: bucketName,
          prefix: { ...parameter.text('Empty for all keys'), isRequired: true },
          encoding: parameter.choice(keyEncodings, 'utf8'),
          cursor: stepCursor
        },
        reply: json('The number of keys deleted so far', { bucket: text(), deleted: whole(), cursor: orNull(text()) }),
        errors: [400, 503],
        handle: (admin, { bucket, prefix, encoding, cursor }, { isAwaited }) =>
          admin.clears.run({
            bucket,
            prefix: prefixIn(encoding === 'utf8' ? { prefix } : { prefix_base64: prefix }),
            cursor,
            isAwaited
          })
      })
    ]
  })
}
