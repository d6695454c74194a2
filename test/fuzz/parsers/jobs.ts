import { equal } from 'node:assert/strict'
import { StoreError } from '../../../api/requests/errors.ts'
import { jobRequestOf } from '../../../api/jobs/job-request.ts'
import { failureIn } from '../../../cli/forward/nats-service.ts'
import { serviceAddressOf } from '../../../cli/forward/service.ts'
import { UsageError } from '../../../cli/terminal.ts'
import { envelopeOf, largestBytesOf, recordIn, targetOf } from '../../../model/jobs/envelope.ts'
import { pointerAt } from '../../../model/jobs/job-pointer.ts'
import { emptyRecord, pointersOf, updated } from '../../../model/jobs/job-record.ts'
import { fuzzed, type FuzzedParser } from '../fuzzed-parser.ts'
import { jsonLike } from '../hostile-json.ts'

const pointer = pointerAt(1_800_000_000_000, 'a1')
const job = { name: 'mail', data: { to: 'a' }, id: 'a1', pointer, attempt: 1, lost: 1, error: 'no' }
const lease = { job: 'mail', pointer, token: 'b2', untilMs: 5, isLast: false }

/** Any door can write to a bucket with jobs. */
export const jobParsers: readonly FuzzedParser[] = [
  fuzzed({
    name: 'requests for jobs',
    covers: ['api/jobs/job-request.ts'],
    make(draw) {
      const jobs = { mail: { data: { to: 'a' }, delay: 5 }, later: { at: 1_800_000_000_000 }, cancel: null }
      const request = { op: 'write', key: 'k', value: { a: [1] }, jobs, ...draw.pick([{ create: true }, { if_match: 'ab' }]) }
      return draw.chance(0.3) ? JSON.stringify(request) : jsonLike(draw, request)
    },
    call(text) {
      const request = jobRequestOf('orders', Buffer.from(text), 10_240)
      if (request.op === 'get') return request
      const record = updated(emptyRecord, request.value, request.orders, { wallMs: 5, newId: () => 'a1', random: () => 0 })
      const stored = recordIn(envelopeOf(record))!
      equal(stored.value, request.value)
      equal(stored.jobs.length, record.jobs.length)
      return request
    },
    refusals: [StoreError]
  }),
  fuzzed({
    name: 'address of a service for jobs',
    covers: ['cli/forward/service.ts'],
    make: draw => draw.pick(['http://me:p%40ss@127.0.0.1:8025/mail?a=1', 'tls://token@[::1]:4222']),
    call: (text: string) => serviceAddressOf(text),
    refusals: [UsageError]
  }),
  fuzzed({
    name: 'reply of a service for jobs',
    covers: ['cli/forward/nats-service.ts'],
    make: () => Buffer.from('{"error":{"code":503,"err_code":10077,"description":"full"},"stream":"M","seq":0}'),
    call: data => failureIn({ data })?.message
  }),
  fuzzed({
    name: 'records and pointers of jobs',
    covers: ['model/jobs/envelope.ts', 'api/jobs/value-filter.ts'],
    make: draw =>
      jsonLike(
        draw,
        draw.chance(0.8) ? { envelope: 1, jobs: [job], lease, value: { a: [1] } } : { key: 'k', job: 'mail', etag: 'ab' }
      ),
    call(text) {
      const record = recordIn(Buffer.from(text))
      if (record === undefined) return targetOf(pointer, Buffer.from(text))
      pointersOf(record)
      largestBytesOf(record)
      equal(recordIn(envelopeOf(record))!.value, record.value)
      return record
    }
  })
]
