import { limits } from '../../model/limits.ts'
import { badRequest } from '../../api/requests/errors.ts'
import { keyBytesOf, keyEncodings, textOfKey } from '../../api/key-text.ts'
import { keysPerPageDefault, listingLevels } from '../../api/listing/listing-query.ts'
import { oneOf } from '../../api/request-options.ts'
import { bucketName } from '../buckets/bucket-operations.ts'
import { operation, route } from '../operation.ts'
import { describedAs, parameter } from '../parameter.ts'
import { base64BytesOf, valid } from '../../api/request-members.ts'
import { json, schema } from '../schema.ts'

const { text, whole, number, flag, choice, orNull } = schema
const anyList = { type: 'array' }

/** The key of a request, given as text or as bytes. @throws {BadRequest} */
export function keyOfMembers(key: string | undefined, encoded: string | undefined): Buffer {
  if ((key === undefined) === (encoded === undefined))
    throw badRequest('the request needs either "key" or "key_base64": send one of them')
  return key === undefined ? base64BytesOf(encoded!, 'key_base64') : valid(keyBytesOf(key, 'utf8'))
}

export const keyOperations = {
  keys: operation({
    summary: 'A page of keys, in the order of their bytes',
    tag: 'buckets',
    right: 'range',
    effect: 'reads',
    parameters: {
      bucket: parameter.text(),
      prefix: parameter.text(),
      prefix_base64: parameter.text(),
      from: parameter.text(),
      from_base64: parameter.text(),
      to: parameter.text(),
      to_base64: parameter.text(),
      cursor: parameter.text(),
      limit: parameter.json<number>(),
      strict: parameter.flag(),
      values: parameter.flag(),
      reverse: parameter.flag(),
      consistency: parameter.choice(listingLevels, 'one'),
      records: parameter.flag(),
      rounds: parameter.json<number>(),
      quorum: parameter.flag(),
      timeout_ms: parameter.json<number>()
    },
    handle: (admin, { bucket = 'default', cursor = '', limit = keysPerPageDefault, ...wanted }, { body }) =>
      admin.keys({ bucket, cursor, limit: Number(limit), ...wanted }, body),
    routes: [
      route({
        route: 'GET /api/v1/buckets/:bucket/keys',
        parameters: {
          bucket: bucketName,
          prefix: parameter.text(),
          from: parameter.text('Lowest key'),
          to: parameter.text('Only keys that sort before this one'),
          reverse: parameter.flag('Begin with the highest key'),
          consistency: parameter.choice(listingLevels, 'one'),
          cursor: parameter.text('Cursor from the previous page'),
          limit: parameter.whole(1, limits.listPageMax, keysPerPageDefault),
          strict: parameter.flag('Reply 503 instead of omitting a partition that does not answer'),
          values: parameter.flag(),
          previews: parameter.flag(
            'Like `values`, but with only the beginning of each value, its size, ttl and number of siblings'
          ),
          timeout: describedAs(
            { ...whole('Time limit for the page, in milliseconds'), minimum: 1, maximum: limits.requestTimeoutMsMax },
            parameter.text()
          ),
          encoding: parameter.choice(keyEncodings, 'utf8')
        },
        reply: json('Keys, the next cursor, and the share of partitions that answered', {
          bucket: text(),
          keys: anyList,
          cursor: orNull(text()),
          coverage: number()
        }),
        errors: [400, 503]
      })
    ]
  }),
  place: operation({
    summary: 'The partition and the owners of a key',
    route: 'GET /api/v1/buckets/:bucket/place',
    tag: 'buckets',
    right: 'bucket',
    effect: 'reads',
    parameters: { bucket: bucketName, key: parameter.requiredText('The key, as text') },
    reply: json('Place', { partition: whole(), owners: schema.texts('In order of preference') }),
    errors: [400],
    handle: (admin, { bucket, key }) => admin.place(bucket, valid(keyBytesOf(key, 'utf8')))
  }),
  explain: operation({
    summary: 'What each replica holds for a key',
    right: 'operator',
    effect: 'reads',
    parameters: { bucket: parameter.text(), key: parameter.text(), key_base64: parameter.text() },
    async handle(admin, { bucket = 'default', key, key_base64: encoded }) {
      const bytes = keyOfMembers(key, encoded)
      const asText = textOfKey(bytes)
      const shown = asText === undefined ? { key_base64: bytes.toString('base64') } : { key: asText }
      return { bucket, ...shown, ...(await admin.explain(bucket, bytes)) }
    },
    routes: [
      route({
        route: 'GET /api/v1/explain/:bucket/:key',
        notes:
          '`agree` covers only the replicas that answered. `tombstone_waits` says why a tombstone stays: it is empty if the tombstone is just waiting to be purged, and null if there is none.',
        parameters: {
          bucket: bucketName,
          key: parameter.requiredText('The key, percent-encoded; with encoding=base64url, the base64url of its bytes'),
          encoding: describedAs(choice(keyEncodings), parameter.text())
        },
        reply: json('Replicas', {
          bucket: text(),
          key: text(),
          partition: whole(),
          preference: anyList,
          hints: anyList,
          agree: flag(),
          tombstone_waits: orNull(text())
        }),
        errors: [400],
        async handle(admin, { bucket, key, encoding = 'utf8' }) {
          const bytes = valid(keyBytesOf(key, valid(oneOf('the encoding parameter', encoding, keyEncodings))))
          return { bucket, key, ...(await admin.explain(bucket, bytes)) }
        }
      })
    ]
  })
}
