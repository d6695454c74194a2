import { loggedMax } from '../../model/mergeable/mutation-log.ts'
import {
  bucketAndKeyInPath,
  problem,
  rawDeleteQuery,
  rawPutQuery,
  rawReadQuery,
  rawTouchQuery,
  rawWriteQuery,
  sessionHeader
} from './schema-parts.ts'

const tags = ['raw']
const bytes = { schema: { type: 'string', format: 'binary' } }
const failures = { 400: problem, 412: problem, 413: problem, 415: problem, 503: problem, 504: problem }

/** For the OpenAPI document. */
export const describeRaw = {
  get: {
    tags,
    summary: 'Read the bytes of a value; the context is returned in Carillon-Context',
    params: bucketAndKeyInPath,
    headers: sessionHeader,
    querystring: rawReadQuery,
    response: {
      200: { description: 'The value, with its Content-Type', content: { '*/*': bytes } },
      300: {
        description: 'Several concurrent values, newest first',
        content: { 'multipart/mixed': bytes, 'application/json': { schema: { type: 'object' } } }
      },
      404: problem,
      ...failures
    }
  },
  put: {
    tags,
    summary: 'Store bytes with their Content-Type',
    params: bucketAndKeyInPath,
    headers: sessionHeader,
    querystring: rawPutQuery,
    body: { description: 'The value; its Content-Type is stored with it', content: { '*/*': bytes } },
    response: { 201: { description: 'Stored; Carillon-Context holds the new context, and ETag the new ETag' }, ...failures }
  },
  post: {
    tags,
    summary: 'Increment a number, or change a counter, set, map, register or flag; the reply is the new value',
    params: bucketAndKeyInPath,
    headers: sessionHeader,
    querystring: rawWriteQuery,
    body: {
      description:
        'In a plain or consistent bucket, `{"count": n}` adds to a whole number; `ttl` then applies only if the key has no expiry yet. In other buckets: ' +
        '`{"increment": n}`, `{"add": […]}`, `{"remove": […]}` or `{"set": …}`; in a map, these take the names of its fields. An operation with an `"id"` is applied only once, even if it is sent again, ' +
        `but a key remembers only its last ${loggedMax} ids`,
      content: { '*/*': bytes }
    },
    response: {
      200: {
        description: 'The new value; after a `count` operation, Carillon-TTL holds the seconds until it expires',
        content: { 'application/json': { schema: {} } }
      },
      ...failures
    }
  },
  patch: {
    tags,
    summary: 'Give a value a new time to live',
    params: bucketAndKeyInPath,
    headers: sessionHeader,
    querystring: rawTouchQuery,
    response: { 204: { description: 'Renewed; ETag holds the new ETag' }, 404: problem, ...failures }
  },
  delete: {
    tags,
    summary: 'Delete a key if it exists',
    params: bucketAndKeyInPath,
    headers: sessionHeader,
    querystring: rawDeleteQuery,
    response: { 204: { description: 'The key no longer has a value' }, ...failures }
  }
}
