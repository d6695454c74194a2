import { optionsBySide, type OptionType, timeoutOption, ttlOption } from '../../actors/coordinator/option-table.ts'
import { limits } from '../../model/limits.ts'

/*
 * Pieces of the OpenAPI document. They only describe the API and never validate or serialise anything: a stored value is any
 * JSON, and a schema's serialiser would drop or convert parts of it.
 */

type Schema = Readonly<Record<string, unknown>>

const text = (description: string): Schema => ({ type: 'string', description })

export const keyInPath: Schema = {
  type: 'object',
  properties: { key: text('The key, percent-encoded; with encoding=base64url, the base64url of its bytes') },
  required: ['key']
}

export const bucketInPath: Schema = {
  type: 'object',
  properties: { bucket: text('1 to 64 characters from A-Z a-z 0-9 _ -') },
  required: ['bucket']
}

export const bucketAndKeyInPath: Schema = {
  type: 'object',
  properties: {
    bucket: text('1 to 64 characters from A-Z a-z 0-9 _ -'),
    key: text('The key, percent-encoded; with encoding=base64url, the base64url of its bytes')
  },
  required: ['bucket', 'key']
}

function parameters(...options: readonly { name: string; about: string; type: OptionType }[]): Schema {
  return Object.fromEntries(options.map(({ name, about, type }) => [name, parameter(about, type)]))
}

function parameter(about: string, type: OptionType): Schema {
  const description = about[0]!.toUpperCase() + about.slice(1)
  if (type.kind === 'choice') return { type: 'string', enum: type.values, description }
  if (type.kind === 'flag') return { type: 'boolean', default: type.usual, description }
  const note = type.note === undefined ? '' : `; ${type.note}`
  return { type: 'integer', minimum: type.min, maximum: type.max, description: description + note }
}

export const timeoutQuery: Schema = { type: 'object', properties: parameters(timeoutOption) }

const common = {
  ...parameters(timeoutOption),
  encoding: { type: 'string', enum: ['utf8', 'base64url'], default: 'utf8', description: 'Encoding of the key' }
}
const bucket = { bucket: { type: 'string', default: 'default', description: 'Bucket of the key' } }
const reads = parameters(...optionsBySide.read)
const writes = {
  ...parameters(...optionsBySide.write),
  context: text('Context from the last read of this key; the header Carillon-Context is equivalent')
}
export const ttlSchema: Schema = {
  anyOf: [
    { type: 'number', minimum: 0, maximum: limits.ttlSecondsMax },
    { type: 'string', enum: ['keep'] }
  ],
  description: `The ${ttlOption.about}`
}
const ttl = { ttl: ttlSchema }
const replace = parameters({
  name: 'replace',
  about: 'replace all values of the key, without a context',
  type: { kind: 'flag', usual: false }
})
const touches = {
  ...parameters(...optionsBySide.write),
  ttl: {
    type: 'number',
    minimum: 0,
    description: 'Time to live in seconds, counted from now; 0 means that the value never expires'
  },
  ...common
}

export const readQuery: Schema = { type: 'object', properties: { ...bucket, ...reads, ...common } }
export const writeQuery: Schema = { type: 'object', properties: { ...bucket, ...writes, ...ttl, ...common } }
export const putQuery: Schema = { type: 'object', properties: { ...bucket, ...replace, ...writes, ...ttl, ...common } }
export const deleteQuery: Schema = { type: 'object', properties: { ...bucket, ...writes, ...common } }
export const rawReadQuery: Schema = { type: 'object', properties: { ...reads, ...common } }
export const rawWriteQuery: Schema = { type: 'object', properties: { ...writes, ...ttl, ...common } }
export const rawPutQuery: Schema = { type: 'object', properties: { ...replace, ...writes, ...ttl, ...common } }
export const rawTouchQuery: Schema = { type: 'object', properties: touches, required: ['ttl'] }
export const rawDeleteQuery: Schema = { type: 'object', properties: { ...writes, ...common } }

export const sessionHeader: Schema = {
  type: 'object',
  properties: {
    'Carillon-Session': text('The latest session token, or any text to start a session; the reply contains the next token')
  }
}

export const problem: Schema = {
  description: 'RFC 9457 problem',
  content: {
    'application/problem+json': {
      schema: {
        type: 'object',
        properties: {
          type: text('urn:carillon:error:CODE'),
          title: text('A readable name for the code'),
          status: { type: 'integer' },
          code: text('A stable error code; see docs/errors.md'),
          detail: text('What happened, and what to do'),
          needed: { type: 'integer' },
          answered: { type: 'integer' },
          limit: { type: 'integer' },
          size: { type: 'integer' },
          retry_after_ms: { type: 'integer', description: 'Time to wait before a retry' },
          outcome: { type: 'string', enum: ['refused', 'indeterminate'] },
          request_id: text('Identifies the request in `carillon slow` and in the log')
        }
      }
    }
  }
}

export function jsonReply(description: string, properties: Schema): Schema {
  return { description, content: { 'application/json': { schema: { type: 'object', properties } } } }
}

export const anyJson: Schema = { description: 'Any JSON value' }
export const contextToken: Schema = text('Opaque; send it back with the next write to this key')
export const valueEncoding: Schema = {
  type: 'string',
  enum: ['base64'],
  description: 'Present if the value is binary, in which case the value is a base64 string'
}
export const valueType: Schema = text('Content type of a value that is not JSON')
