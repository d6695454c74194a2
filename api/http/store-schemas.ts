import {
  anyJson,
  contextToken,
  deleteQuery,
  jsonReply,
  keyInPath,
  problem,
  putQuery,
  readQuery,
  sessionHeader,
  valueEncoding,
  valueType,
  writeQuery
} from './schema-parts.ts'

const tags = ['store']
const key = { type: 'string', description: '1 to 512 bytes of UTF-8' }
const pair = { key, value: anyJson, context: contextToken, encoding: valueEncoding, content_type: valueType }

const found = jsonReply('Found', {
  message: { const: 'found' },
  key,
  value: anyJson,
  siblings: {
    type: 'array',
    items: { type: 'object', properties: { value: anyJson } },
    description: 'All concurrent versions, newest first; absent if there is only one'
  },
  context: contextToken
})
const etag = { type: 'string', description: 'For If-Match; the same as the header ETag' }
const stored = jsonReply('Stored', { message: { const: 'key stored' }, key, value: anyJson, context: contextToken, etag })
const notFound = jsonReply('Not found', { message: { const: 'not found' }, key, value: { type: 'null' } })
const failures = { 400: problem, 412: problem, 413: problem, 415: problem, 429: problem, 503: problem, 504: problem }

/** For the OpenAPI document. */
export const describeStore = {
  get: {
    tags,
    summary: 'Read a key',
    params: keyInPath,
    headers: sessionHeader,
    querystring: readQuery,
    response: { 200: found, 404: notFound, 400: problem, 429: problem, 503: problem, 504: problem }
  },
  post: {
    tags,
    summary: 'Store a new key; 409 if it exists',
    headers: sessionHeader,
    querystring: writeQuery,
    body: { type: 'object', properties: pair, required: ['key', 'value'] },
    response: { 201: stored, 409: problem, ...failures }
  },
  put: {
    tags,
    summary: 'Store a key',
    headers: sessionHeader,
    querystring: putQuery,
    body: { type: 'object', properties: pair, required: ['key', 'value'] },
    response: { 201: stored, ...failures }
  },
  putKey: {
    tags,
    summary: 'Store a key',
    params: keyInPath,
    headers: sessionHeader,
    querystring: putQuery,
    body: { type: 'object', properties: pair, required: ['value'] },
    response: { 201: stored, ...failures }
  },
  delete: {
    tags,
    summary: 'Delete a key if it exists',
    headers: sessionHeader,
    querystring: deleteQuery,
    body: { type: 'object', properties: { key, context: contextToken }, required: ['key'] },
    response: { 204: { description: 'The key no longer has a value' }, ...failures }
  },
  deleteKey: {
    tags,
    summary: 'Delete a key if it exists',
    params: keyInPath,
    headers: sessionHeader,
    querystring: deleteQuery,
    response: { 204: { description: 'The key no longer has a value' }, ...failures }
  }
}
