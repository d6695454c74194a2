import t from 'tap'
import { HostRecorder } from '../../deploy/inspection/host-recorder.ts'
import { memoryOf, type SharedRecording } from '../../deploy/inspection/recording-memory.ts'
import type { FoundActors, RecordOrder } from '../../deploy/inspection/thread-recorder.ts'
import { isFault } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'
import { silentLog } from '../../runtime/log.ts'
import { silentMetrics } from '../../runtime/metrics/metrics.ts'
import { VirtualClock } from '../../runtime/time/virtual-clock.ts'
import { readRecording } from '../../simulation/recording/recording-file.ts'
import { fits } from '../patterns.ts'

const bytesMax = limits.recordingBytesMin

/** A recorder for a host of two threads with one actor each. */
function recorderRig() {
  const clock = new VirtualClock()
  const orders: string[] = []
  const memories = new Map<string, SharedRecording>()
  /** Answers of the threads to `beat`; undefined: the thread was replaced. */
  let beat: () => Promise<FoundActors | undefined> = async () => ({ recorded: [], refused: [] })
  /** Threads answer `end` once this has resolved. */
  let mayEnd = Promise.resolve()
  const recorder = new HostRecorder({
    host: 'a',
    release: '1.2.3',
    threads: () => ['system', 'data-0'],
    async order(thread, order: RecordOrder) {
      if (order.what !== 'beat') orders.push(`${thread} ${order.what}`)
      if (order.what === 'begin') memories.set(thread, order.memory)
      if (order.what === 'beat') return beat()
      if (order.what === 'end') await mayEnd
      const actor = thread === 'system' ? 'gossip-agent' : 'coordinator'
      const isThere = order.what === 'find' && (order.names.length === 0 || order.names.includes(actor))
      return order.what === 'find' ? { recorded: isThere ? [actor] : [], refused: [] } : undefined
    },
    clock,
    log: silentLog,
    metrics: silentMetrics
  })
  const settled = () => new Promise(resolve => setImmediate(resolve))
  const later = async (seconds: number): Promise<void> => {
    for (let second = 0; second < seconds; second++) {
      clock.advance(1_000)
      await settled()
    }
  }
  const file = (): Buffer => {
    const state = recorder.state()
    const pieces: Uint8Array[] = []
    for (let offset = 0; !isFault(state) && offset < state.file_bytes; ) {
      const piece = recorder.piece(state.id, offset)
      if (isFault(piece)) throw new Error(piece.detail)
      pieces.push(piece.bytes)
      offset += piece.bytes.length
    }
    return Buffer.concat(pieces)
  }
  const answer = (next: typeof beat): void => void (beat = next)
  const delayEnd = (): (() => void) => {
    let release = (): void => {}
    mayEnd = new Promise(resolve => (release = resolve))
    return release
  }
  return { clock, recorder, orders, memories, later, file, answer, delayEnd }
}

t.test('host recorder: the time is over → the steps of all threads in one file, kept for ten minutes', async t => {
  const { recorder, orders, memories, later, file } = recorderRig()
  fits(t, await recorder.begin({ seconds: 5, actors: [], bytesMax }), {
    state: 'running',
    actors: ['system.gossip-agent', 'data-0.coordinator']
  })
  fits(t, await recorder.begin({ seconds: 5, actors: [], bytesMax }), { code: 'already_running' })
  const steps = Buffer.from(Uint8Array.from({ length: limits.profilePieceBytes + 7 }, (_, at) => at * 7))
  t.equal(memoryOf(memories.get('data-0')!).append(steps, steps.length), true)
  await later(5)
  fits(t, recorder.state(), { state: 'done', ended: 'the time limit was reached', left_ms: 0 })
  t.strictSame(orders.slice(-2), ['system end', 'data-0 end'])
  t.equal(memoryOf(memories.get('data-0')!).append(steps, steps.length), false)
  const { info, threads } = readRecording(file())
  fits(t, info, { host: 'a', release: '1.2.3', seconds: 5 })
  t.strictSame(
    threads.map(({ name, reader }) => [name, reader.remaining]),
    [
      ['system', 0],
      ['data-0', steps.length]
    ]
  )
  await later(limits.recordingKeptMs / 1_000)
  fits(t, recorder.state(), { code: 'not_found' })
})

t.test(
  'host recorder: only some actors → other threads are left alone; an unknown one → refused, and nothing restarts',
  async t => {
    const { recorder, orders } = recorderRig()
    fits(t, await recorder.begin({ seconds: 5, actors: ['nobody'], bytesMax }), { code: 'not_found', detail: /no actor nobody/ })
    t.notOk(orders.some(order => order.endsWith('begin')))
    fits(t, await recorder.begin({ seconds: 5, actors: ['data-0.coordinator'], bytesMax }), { actors: ['data-0.coordinator'] })
    t.strictSame(
      orders.filter(order => order.startsWith('system')),
      ['system find']
    )
    fits(t, await recorder.end(true), { state: 'done', ended: 'an operator stopped it' })
    fits(t, recorder.state(), { code: 'not_found' })
  }
)

t.test('host recorder: the memory is full, a thread is behind, dead or replaced → the recording ends, and says why', async t => {
  const full = recorderRig()
  await full.recorder.begin({ seconds: 60, actors: [], bytesMax })
  const bytes = Buffer.alloc(bytesMax)
  const [one, other] = [...full.memories.values()].map(memoryOf)
  t.equal(one!.append(bytes, bytesMax - 10), true)
  t.equal(other!.append(bytes, 20), false, 'the limit is for all threads together')
  t.equal(one!.append(bytes, 1), false)
  await full.later(2)
  fits(t, full.recorder.state(), { state: 'done', ended: /size limit was reached/ })

  const late = recorderRig()
  late.answer(() => new Promise(resolve => void late.clock.after(700, () => resolve({ recorded: [], refused: [] }))))
  await late.recorder.begin({ seconds: 60, actors: [], bytesMax })
  await late.later(10)
  fits(t, late.recorder.state(), { state: 'done', ended: /could not keep up/ })

  const replaced = recorderRig()
  replaced.answer(async () => undefined)
  await replaced.recorder.begin({ seconds: 60, actors: [], bytesMax })
  await replaced.later(2)
  fits(t, replaced.recorder.state(), { state: 'done', ended: /was replaced/ })

  const dead = recorderRig()
  dead.answer(() => Promise.reject(new Error('the thread data-0 has ended')))
  await dead.recorder.begin({ seconds: 60, actors: [], bytesMax })
  await dead.later(2)
  fits(t, dead.recorder.state(), { state: 'done', ended: /data-0 has ended/ })
})

t.test('host recorder: threads are slow to end → no new recording and no empty file meanwhile, and `end` waits', async t => {
  const { recorder, later, delayEnd } = recorderRig()
  const first = await recorder.begin({ seconds: 1, actors: [], bytesMax })
  if (isFault(first)) throw new Error(first.detail)
  const release = delayEnd()
  await later(1)
  fits(t, await recorder.begin({ seconds: 1, actors: [], bytesMax }), { code: 'already_running' })
  fits(t, recorder.piece(first.id, 0), { code: 'unavailable' })
  const ended = recorder.end(false)
  release()
  fits(t, await ended, { id: first.id, state: 'done', ended: 'the time limit was reached' })
  fits(t, await recorder.begin({ seconds: 1, actors: [], bytesMax }), { state: 'running' })
})
