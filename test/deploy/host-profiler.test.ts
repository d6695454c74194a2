import t from 'tap'
import { HostProfiler } from '../../ops/profile/host-profiler.ts'
import { summaryOf, type ThreadProfile } from '../../ops/profile/profile-summary.ts'
import { profileThread } from '../../ops/profile/thread-profile.ts'
import { isFault } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'
import { profileTableOf } from '../../runtime/inspection/cpu-profile.ts'
import { silentLog } from '../../runtime/log.ts'
import { MetricRegistry } from '../../runtime/metrics/metrics.ts'
import { VirtualClock } from '../../runtime/time/virtual-clock.ts'
import { fits } from '../patterns.ts'

const table = profileTableOf({ nodes: [], startTime: 0, endTime: 0 }, 1)

/** A profiler for a host of two threads, whose profiles the test completes. */
function profilerRig() {
  const clock = new VirtualClock()
  const metrics = new MetricRegistry()
  const profiles: { resolve(profile: ThreadProfile): void; reject(error: Error): void }[] = []
  const profiler = new HostProfiler({
    host: 'a',
    threads: () => ['main', 'data-0'],
    profile: () => new Promise((resolve, reject) => profiles.push({ resolve, reject })),
    clock,
    log: silentLog,
    metrics
  })
  const settled = () => new Promise(resolve => setImmediate(resolve))
  const counted = (outcome: string) => metrics.snapshot()[0]?.series.find(({ labels }) => labels['outcome'] === outcome)?.value
  return { clock, profiles, profiler, settled, counted }
}

t.test('host profiler: an unknown thread, or a duration beyond the limit → refused', async t => {
  const { profiler, profiles } = profilerRig()
  fits(t, profiler.begin('data-7', 1), { code: 'not_found', detail: /expected one of main, data-0/ })
  for (const seconds of [0, 61, Number.NaN]) fits(t, profiler.begin('main', seconds), { code: 'bad_request' })
  fits(t, profiler.state(1), { code: 'not_found' })
  t.equal(profiles.length, 0)
})

t.test('host profiler: a profile is running → another is refused, with the thread and the remaining time', async t => {
  const { clock, profiler, profiles, settled, counted } = profilerRig()
  const started = profiler.begin('data-0', 10)
  fits(t, started, { thread: 'data-0', state: 'running', left_ms: 10_000, table: null })
  clock.advance(4_000)
  fits(t, profiler.begin('main', 1), { code: 'already_running', detail: /data-0.*in 6 s/ })
  fits(t, profiler.piece(isFault(started) ? '' : started.id, 0), { code: 'unavailable' })
  profiles[0]!.resolve({ table, file: new Uint8Array(3), fileBytes: 3 })
  await settled()
  fits(t, profiler.state(1), { state: 'done', file_bytes: 3, left_ms: 0 })
  t.equal(counted('done'), 1)
  fits(t, profiler.begin('main', 1), { state: 'running' })
})

t.test('host profiler: a file of three pieces → downloaded completely, and deleted after a while', async t => {
  const { clock, profiler, profiles, settled } = profilerRig()
  const file = Uint8Array.from({ length: limits.profilePieceBytes * 2 + 5 }, (_, at) => at * 31)
  const started = profiler.begin('data-0', 1)
  profiles[0]!.resolve({ table, file, fileBytes: file.length })
  await settled()
  const id = isFault(started) ? '' : started.id
  const pieces: Uint8Array[] = []
  for (let offset = 0; offset < file.length; ) {
    const piece = profiler.piece(id, offset)
    if (isFault(piece)) throw new Error(piece.detail)
    pieces.push(piece.bytes)
    offset += piece.bytes.length
  }
  t.ok(Buffer.concat(pieces).equals(file))
  t.equal(pieces.length, 3)
  fits(t, profiler.piece('another', 0), { code: 'not_found' })
  clock.advance(limits.profileKeptMs)
  fits(t, profiler.state(1), { code: 'not_found' })
})

t.test('host profiler: a file over the limit → refused with its size, but the table is available', async t => {
  const { profiler, profiles, settled } = profilerRig()
  const started = profiler.begin('data-0', 1)
  profiles[0]!.resolve({ table, file: undefined, fileBytes: limits.profileBytesMax + 1 })
  await settled()
  fits(t, profiler.state(1), { state: 'done', table: { duration_ms: 0 } })
  fits(t, profiler.piece(isFault(started) ? '' : started.id, 0), { code: 'too_large', size: limits.profileBytesMax + 1 })
})

t.test('host profiler: the thread ends during its profile → failed with the reason, and the next profile can start', async t => {
  const { profiler, profiles, settled, counted } = profilerRig()
  const started = profiler.begin('data-0', 1)
  profiles[0]!.reject(new Error('the thread data-0 has ended'))
  await settled()
  fits(t, profiler.state(1), { state: 'failed', error: /has ended/, table: null })
  fits(t, profiler.piece(isFault(started) ? '' : started.id, 0), { code: 'unavailable', detail: /has ended/ })
  t.equal(counted('failed'), 1)
  fits(t, profiler.begin('data-0', 1), { state: 'running' })
  profiler.close()
  profiles[1]!.resolve({ table, file: undefined, fileBytes: 0 })
  await settled()
  fits(t, profiler.state(1), { code: 'not_found' }, 'a closed profiler keeps nothing')
})

t.test('thread profile: a busy function → named in the table, and the file unchanged', async t => {
  const taking = profileThread({ seconds: 0.3 })
  const busy = setInterval(function spin() {
    for (const endMs = performance.now() + 20; performance.now() < endMs; );
  }, 21)
  const file = await taking
  clearInterval(busy)
  const { table, file: kept, fileBytes } = await summaryOf(file)
  t.ok(table.samples > 0)
  t.ok(table.functions.some(row => row.function === 'spin' && row.place.startsWith('test/deploy/')))
  t.equal(kept, file)
  t.equal(fileBytes, file.length)
  await t.rejects(summaryOf(new Uint8Array(3)), /JSON/)
})
