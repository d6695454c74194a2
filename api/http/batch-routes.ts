import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { Got, Written } from '../../actors/coordinator/coordinator-protocol.ts'
import { type Fault, fault, isFault } from '../../model/fault.ts'
import { bucketFault } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { loggedMax } from '../../model/mergeable/mutation-log.ts'
import { batchOps, batchMembers, batchOperationOf, type BatchTerms, operationTextsOf } from '../batch/batch-operation.ts'
import { addFault, addReply, BatchResults } from '../batch/batch-results.ts'
import { StoreError } from '../requests/errors.ts'
import type { KeyStore } from '../requests/store-core.ts'
import type { KvAction } from '../nats/kv-request.ts'
import type { KeyDoor } from './door.ts'
import { noteUnreadable } from './failures.ts'
import { type OperationTerms, operationOf, storeFor, tellSession, writeTimeoutMs } from './operation.ts'
import { sendFault } from './problem.ts'
import { bodyOf } from './store-routes.ts'
import {
  anyJson,
  bucketInPath,
  contextToken,
  jsonReply,
  problem,
  sessionHeader,
  ttlSchema,
  valueEncoding,
  valueType,
  writeQuery
} from './schema-parts.ts'

const describeBatch = {
  tags: ['buckets'],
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
            if_match: {
              type: 'string',
              description: 'For a set, put, touch or delete: the ETag that the value must have, or * for any value'
            },
            ttl: { ...ttlSchema, description: 'Time to live in seconds, or keep; overrides the ttl parameter' },
            encoding: valueEncoding,
            content_type: valueType,
            count: {
              type: 'integer',
              description: 'For an update in a plain or consistent bucket: the amount to add to a number'
            },
            increment: anyJson,
            add: anyJson,
            remove: anyJson,
            set: anyJson,
            id: {
              type: 'string',
              description: `A repeated update is applied only once, as long as this id is among the last ${loggedMax} ids of its key`
            }
          },
          required: ['op', 'key']
        }
      },
      keys: {
        type: 'array',
        maxItems: limits.batchOperationsMax,
        items: { type: 'string' },
        description: 'Keys to read, as an alternative to operations'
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

/**
 * Many operations in one request. They are sent together, so that each host gets those for its keys at once. They succeed or fail
 * independently: a batch is not a transaction.
 */
export function batchRoutes(app: FastifyInstance, door: KeyDoor): void {
  const { settings } = door
  app.post<{ Params: { bucket: string } }>(
    '/api/v1/buckets/:bucket/batch',
    { schema: describeBatch, bodyLimit: settings.batchBytesMax },
    async (request, reply) => {
      const wrongBucket = bucketFault(request.params.bucket)
      if (wrongBucket !== undefined) return sendFault(reply, wrongBucket)
      const levels = levelsOf(request, door)
      if (isFault(levels)) return sendFault(reply, levels)
      const members = bodyOf(request, batchMembers)
      if (isFault(members)) return sendFault(reply, members)
      const operations = operationTextsOf(members)
      if (isFault(operations)) return sendFault(reply, operations)
      request.operations = operations.length
      const { bucket, encoding, ttlSeconds } = levels.put
      const terms = { bucket, encoding, ttlSeconds, pairBytesMax: settings.pairBytesMax }
      const results = new BatchResults(operations.length, limits.batchReplyBytesMax)
      // All operations belong to the same session.
      const store = storeFor(levels.put, door.core)
      const batch = { door, store, levels, terms, results, url: request.url }
      await Promise.all(operations.map((text, index) => runOperation(batch, text, index)))
      tellSession(reply, levels.put, door.core)
      return reply.header('content-type', 'application/json; charset=utf-8').send(results.toString())
    }
  )
}

type Levels = Readonly<Record<KvAction['kind'], OperationTerms>>

/** Options in the query apply to every operation of the batch. */
function levelsOf(request: FastifyRequest<{ Params: { bucket: string } }>, door: KeyDoor): Levels | Fault {
  const termsOf = (kind: 'get' | 'put' | 'delete') =>
    operationOf(request, kind, door.settings.requestTimeoutMs, request.params.bucket, true)
  const get = termsOf('get')
  const put = termsOf('put')
  const del = termsOf('delete')
  if (isFault(get)) return get
  if (isFault(put)) return put
  if (isFault(del)) return del
  if (put.ifMatch !== '' || put.create || put.unlessDigests !== undefined || put.context !== undefined) {
    return fault(
      'bad_request',
      'conditions and contexts apply to a single key: send "context" with each operation, and remove If-Match, If-None-Match and Carillon-Context'
    )
  }
  return { get, put, delete: del }
}

interface Batch {
  readonly door: KeyDoor
  readonly store: KeyStore
  readonly levels: Levels
  readonly terms: BatchTerms
  readonly results: BatchResults
  readonly url: string
}

async function runOperation({ door, store, levels, terms, results, url }: Batch, text: string, index: number): Promise<void> {
  const operation = batchOperationOf(text, terms)
  if (isFault(operation)) return addFault(results, index, operation)
  const { kind, key } = operation.action
  const forbidden = levels[kind].caller.refusal(levels[kind].use, key)
  if (forbidden !== undefined) return addFault(results, index, forbidden)
  try {
    addReply(results, index, operation, await send(store, levels, operation.action), door.wallMs())
  } catch (error) {
    if (!(error instanceof StoreError)) throw error
    noteUnreadable(error, url, door.log, error.requestId)
    addFault(results, index, error.fault)
  }
}

function send(store: KeyStore, levels: Levels, action: KvAction): Promise<Got | Written> {
  const { options, timeoutMs, traceparent } = levels[action.kind]
  if (action.kind === 'get') return store.get(action.key, options, timeoutMs, traceparent)
  return action.kind === 'put'
    ? store.put(action, options, writeTimeoutMs(levels.put), traceparent)
    : store.delete(action, options, writeTimeoutMs(levels.delete), traceparent)
}
