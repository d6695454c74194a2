import t from 'tap'
import { pointerAt, pointersFrom } from '../../model/jobs/job-pointer.ts'
import { PointerSpans } from '../../model/jobs/pointer-spans.ts'
import fc from '../properties.ts'

const endMs = 1_800_000_000_000

/** Lists the keys in pages of `size`. @returns them in the order of the pass */
function pass(keys: readonly string[], size: number, isLive: (key: string) => boolean): string[] {
  const [spans, listed] = [new PointerSpans(pointersFrom(0), endMs), [] as string[]]
  for (let page = spans.next; page !== undefined; page = spans.next) {
    const { from, to } = page
    const rest = keys.filter(key => key >= from && key < to)
    const some = rest.slice(0, size)
    listed.push(...some)
    const next = rest.length > size ? `${some.at(-1)}\0` : undefined
    if (next === undefined || some.some(isLive)) spans.advance(next)
    else spans.skip(next)
  }
  return listed
}

t.test(
  'spans: any pointers and tombstones, also of one millisecond → a pass lists each once, and in order if none is skipped',
  async t => {
    const age = fc.oneof(
      fc.constantFrom(1, 15_000, 30_000),
      fc.integer({ min: 1, max: 100_000 }),
      fc.integer({ min: 1, max: endMs })
    )
    fc.assert(
      fc.property(
        fc.array(fc.tuple(age, fc.boolean()), { maxLength: 60, size: 'max' }),
        fc.integer({ min: 1, max: 5 }),
        (drawn, size) => {
          const keys = drawn.map(([ageMs, isLive], at) => pointerAt(endMs - ageMs, `${at}${isLive ? 'l' : 't'}`)).sort()
          const all = keys.join()
          return (
            pass(keys, size, key => key.endsWith('l'))
              .sort()
              .join() === all && pass(keys, size, () => true).join() === all
          )
        }
      )
    )
    t.pass()
  }
)

t.test('spans: a job finished each second for three hours → a job that was due a minute ago is listed early', async t => {
  const job = pointerAt(endMs - 60_000, 'job')
  const keys = [job, ...Array.from({ length: 10_800 }, (_, at) => pointerAt(endMs - 1 - 1_000 * at, 'done'))].sort()
  const place = pass(keys, 50, key => key === job).indexOf(job)
  t.ok(place > 0 && place < 300, `after ${place} tombstones`)
})
