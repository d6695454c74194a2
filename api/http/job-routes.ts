import { randomBytes } from 'node:crypto'
import type { FastifyInstance } from 'fastify'
import { ringKeeperOf, type RingKeeperReply } from '../../actors/membership/ring-keeper-protocol.ts'
import type { BucketTable } from '../../actors/ring/bucket-table.ts'
import { threadAddressOf } from '../../bus/bus.ts'
import { limits } from '../../model/limits.ts'
import { UnixTimeWarnings } from '../../model/unix-time.ts'
import { JobAdmission } from '../jobs/job-admission.ts'
import { asRefusal } from '../requests/errors.ts'
import { idSource } from '../jobs/job-records.ts'
import { hasJobs, serveJobRequest } from '../jobs/job-service.ts'
import { valid } from '../request-members.ts'
import { wholeNumber } from '../request-options.ts'
import type { KeyDoor } from './door.ts'
import { anyJson, bucketInPath, jsonReply, problem, timeoutQuery } from './schema-parts.ts'
import type { Query } from './unused-input.ts'

const schema = {
  tags: ['buckets'],
  summary: 'Read or write a value with its jobs',
  params: bucketInPath,
  querystring: timeoutQuery,
  body: {
    type: 'object',
    properties: {
      op: { type: 'string', enum: ['get', 'write'] },
      key: { type: 'string' },
      value: anyJson,
      jobs: {
        type: 'object',
        additionalProperties: true,
        description:
          'Jobs by name. Each is {"data","delay"} with a delay in seconds, {"data","at"} with a time in milliseconds since 1970, or null to cancel the job'
      },
      if_match: { type: 'string', description: 'The ETag that the key must have, or * for any value' },
      create: { type: 'boolean', description: 'Write only if the key has no value' }
    },
    required: ['op', 'key']
  },
  response: {
    200: jsonReply('The ETag; for a get also the value and its unfinished jobs', {
      value: anyJson,
      etag: { type: 'string' },
      jobs: { type: 'array', items: { type: 'object' } }
    }),
    ...Object.fromEntries([400, 404, 409, 412, 413, 415, 503, 504].map(status => [status, problem]))
  }
}

/** @param host the door's own host, which knows the properties of buckets */
export function jobRoutes(app: FastifyInstance, door: KeyDoor, host: () => string): void {
  const { core, settings } = door
  const ports = {
    core,
    admission: new JobAdmission(),
    unixTimes: new UnixTimeWarnings(),
    log: door.log,
    pairBytesMax: settings.pairBytesMax,
    wallMs: () => door.wallMs(),
    nowMs: () => core.now(),
    pause: (ms: number) => core.pause(ms),
    random: Math.random,
    newId: idSource(randomBytes(10).toString('hex'))
  }
  let known: RingKeeperReply | undefined
  /** The revision of the ring changes with the table. */
  const tableFor = async (bucket: string, timeoutMs: number): Promise<BucketTable> => {
    if (known !== undefined && known.view.revision === core.view?.revision && hasJobs(known.table, bucket)) return known.table
    const keeper = ringKeeperOf(threadAddressOf(host(), 'system'))
    known = await core.ask<RingKeeperReply>(keeper, { kind: 'describe-cluster' }, timeoutMs).catch(asRefusal)
    return known.table
  }
  app.post<{ Params: { bucket: string }; Querystring: Query; Body: Buffer | undefined }>(
    '/api/v1/buckets/:bucket/jobs',
    { schema },
    async ({ params: { bucket }, query, body = Buffer.alloc(0), leftMs = Number.POSITIVE_INFINITY }, reply) => {
      const { timeout = String(settings.requestTimeoutMs) } = query
      const timeoutMs = Math.min(valid(wholeNumber('the timeout parameter', timeout, 1, limits.requestTimeoutMsMax)), leftMs)
      const startedMs = core.now()
      const table = await tableFor(bucket, timeoutMs)
      const text = await serveJobRequest(bucket, body, { table, startedMs, timeoutMs, ...ports })
      return reply.header('content-type', 'application/json; charset=utf-8').send(text)
    }
  )
}
