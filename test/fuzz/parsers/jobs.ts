import { equal } from 'node:assert/strict'
import { envelopeOf, largestBytesOf, recordIn, targetOf } from '../../../model/jobs/envelope.ts'
import { pointerAt } from '../../../model/jobs/job-pointer.ts'
import { pointersOf } from '../../../model/jobs/job-record.ts'
import { fuzzed, type FuzzedParser } from '../fuzzed-parser.ts'
import { jsonLike } from '../hostile-json.ts'

const pointer = pointerAt(1_800_000_000_000, 'a1')
const job = { name: 'mail', data: { to: 'a' }, id: 'a1', pointer, attempt: 1, lost: 1, error: 'no' }
const lease = { job: 'mail', pointer, token: 'b2', untilMs: 5, isLast: false }

/** Any door can write to a bucket with jobs. */
export const jobParsers: readonly FuzzedParser[] = [
  fuzzed({
    name: 'records and pointers of jobs',
    covers: ['model/jobs/envelope.ts'],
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
