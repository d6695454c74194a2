import { changeSchemas, propertySchemas } from '../../model/bucket-properties.ts'
import { limits } from '../../model/limits.ts'
import { batchOps } from '../../api/batch/batch-operation.ts'
import {
  anyJson,
  bucketInPath,
  contextToken,
  jsonReply,
  problem,
  sessionHeader,
  valueEncoding,
  valueType,
  writeQuery
} from '../../api/http/schema-parts.ts'

const tags = ['buckets']

const resizing = {
  type: 'object',
  description: 'Only while n changes',
  properties: {
    from: { type: 'array', items: { type: 'integer' }, description: 'Earlier values of n, whose owners are still asked' },
    filled: { type: 'integer', description: 'Hosts that have compared their keys with the other owners' },
    hosts: { type: 'integer' },
    waits_for: { type: 'array', items: { type: 'string' } }
  }
}

/** For the OpenAPI document. */
export const describeBucket = {
  list: {
    tags,
    summary: 'Buckets that have properties of their own, and the size of each bucket',
    querystring: {
      type: 'object',
      properties: {
        sizes: { type: 'boolean', default: true, description: 'Whether to count keys and bytes, which reads all records' }
      }
    },
    response: {
      200: jsonReply('Names and sizes', {
        buckets: { type: 'array', items: { type: 'string' } },
        sizes: {
          type: 'array',
          items: {
            type: 'object',
            properties: { bucket: { type: 'string' }, keys: { type: 'integer' }, bytes: { type: 'integer' } }
          }
        },
        coverage: { type: 'number', description: 'Share of the partitions that were counted in time' }
      }),
      400: problem,
      503: problem
    }
  },
  get: {
    tags,
    summary: "A bucket's properties",
    params: bucketInPath,
    response: { 200: jsonReply('Properties', { ...propertySchemas, resizing }), 400: problem }
  },
  put: {
    tags,
    summary: "Change some properties of a bucket; null resets one to the cluster's default",
    params: bucketInPath,
    body: { type: 'object', properties: changeSchemas },
    response: { 200: jsonReply('All properties after the change', { ...propertySchemas, resizing }), 400: problem }
  },
  delete: {
    tags,
    summary: "Reset a bucket's properties to the cluster's defaults; the stored values stay",
    params: bucketInPath,
    response: { 204: { description: 'The bucket has no properties of its own any more' }, 400: problem, 503: problem }
  }
}

export const describeKeys = {
  tags,
  summary: 'A page of keys, in the order of their bytes',
  params: bucketInPath,
  querystring: {
    type: 'object',
    properties: {
      prefix: { type: 'string' },
      from: { type: 'string', description: 'First key' },
      to: { type: 'string', description: 'The listing ends before this key' },
      cursor: { type: 'string', description: 'Cursor from the previous page' },
      limit: { type: 'integer', minimum: 1, maximum: limits.listPageMax, default: 100 },
      strict: { type: 'boolean', default: false, description: 'Reply 503 instead of omitting a partition that does not answer' },
      values: { type: 'boolean', default: false },
      timeout: { type: 'integer', minimum: 1, maximum: limits.requestTimeoutMsMax, description: 'Milliseconds for the page' },
      encoding: { type: 'string', enum: ['utf8', 'base64url'], default: 'utf8' }
    }
  },
  response: {
    200: jsonReply('Keys, the next cursor, and the share of partitions that answered', {
      bucket: { type: 'string' },
      keys: { type: 'array' },
      cursor: { type: ['string', 'null'] },
      coverage: { type: 'number' }
    }),
    400: problem,
    503: problem
  }
}

export const describeChanges = {
  tags,
  summary: 'Changes of keys with their values, as server-sent events',
  params: bucketInPath,
  querystring: {
    type: 'object',
    properties: {
      since: {
        type: 'string',
        description: 'Id of the last event that was handled; `first` for all keys and then their changes. Default: begin now'
      },
      prefix: { type: 'string', description: 'Only keys with this prefix' }
    }
  },
  response: {
    200: {
      description:
        'Events with {"op","key","value","context"}, whose id is the position after them; `gap` if changes cannot be replayed and all keys follow, and `current` after these',
      content: { 'text/event-stream': { schema: { type: 'string' } } }
    },
    400: problem,
    503: problem
  }
}

export const describeBatch = {
  tags,
  summary: 'Run many operations, with one result each; not a transaction',
  params: bucketInPath,
  headers: sessionHeader,
  querystring: writeQuery,
  body: {
    type: 'object',
    properties: {
      operations: {
        type: 'array',
        maxItems: limits.batchOperationsMax,
        items: {
          type: 'object',
          properties: {
            op: { type: 'string', enum: [...batchOps] },
            key: { type: 'string' },
            value: anyJson,
            context: contextToken,
            if_match: { type: 'string', description: 'Of a put or delete: the ETag that the value must have, or * for any' },
            ttl: { type: 'integer', minimum: 0, description: 'Seconds to live, instead of the parameter ttl' },
            encoding: valueEncoding,
            content_type: valueType,
            increment: anyJson,
            add: anyJson,
            remove: anyJson,
            set: anyJson,
            id: { type: 'string', description: 'An update with it counts once, even if it is sent again' }
          },
          required: ['op', 'key']
        }
      },
      keys: {
        type: 'array',
        maxItems: limits.batchOperationsMax,
        items: { type: 'string' },
        description: 'Instead of operations: keys to read'
      }
    }
  },
  response: {
    200: jsonReply('Results, in the order of the operations', { results: { type: 'array', items: { type: 'object' } } }),
    400: problem,
    413: problem,
    415: problem
  }
}
