import { setImmediate as turn } from 'node:timers/promises'
import t from 'tap'
import { InFlight, inFlightAtFirst, inFlightBytesMax, slowMs } from '../../cli/pairs/in-flight.ts'
import { LineQueue, linesHeldMax } from '../../cli/pairs/line-queue.ts'
import { rejectsWith } from '../patterns.ts'

/** Adds work that lasts until the test completes it, on a clock of its own. */
class ControlledWork {
  nowMs = 0
  readonly completions: (() => void)[] = []
  readonly inFlight: InFlight

  constructor(max: number) {
    this.inFlight = new InFlight(max, { now: () => this.nowMs })
  }

  /** Adds work until there is no room. @returns how much is in flight then */
  async fill(bytes = 0): Promise<number> {
    for (let hasRoom = true; hasRoom; ) {
      const added = this.inFlight.add(() => new Promise<void>(resolve => this.completions.push(resolve)), bytes)
      hasRoom = await Promise.race([added.then(() => true), turn().then(() => false)])
    }
    return this.completions.length
  }

  async completeAll(afterMs: number): Promise<void> {
    this.nowMs += afterMs
    await this.complete(this.completions.length)
  }

  async complete(count: number): Promise<void> {
    for (const complete of this.completions.splice(0, count)) complete()
    await turn()
  }
}

t.test('in flight: work completes quickly → the number in flight doubles each round, up to the limit', async t => {
  const work = new ControlledWork(200)
  const widths: number[] = []
  for (let round = 0; round < 4; round++) {
    widths.push(await work.fill())
    await work.completeAll(slowMs)
  }
  t.strictSame(widths, [inFlightAtFirst, 2 * inFlightAtFirst, 200, 200])
})

t.test('in flight: work becomes slow → fewer in flight, but never fewer than at first', async t => {
  const work = new ControlledWork(100)
  await work.fill()
  await work.completeAll(1)
  t.equal(await work.fill(), 100)
  await work.completeAll(slowMs + 1)
  t.equal(await work.fill(), inFlightAtFirst)
  await work.completeAll(slowMs + 1)
  t.equal(await work.fill(), inFlightAtFirst)
  await work.completeAll(1)
})

t.test('in flight: 8 of 8 in flight → more is started once a quarter of them has completed', async t => {
  const work = new ControlledWork(8)
  t.equal(await work.fill(), 8)
  const before = [...work.completions]
  await work.complete(1)
  t.strictSame(work.completions, before.slice(1), 'one completed: nothing new started')
  await work.complete(1)
  t.equal(work.completions.length, 7, 'two completed: the waiting one started')
  t.equal(await work.fill(), 8)
  await work.completeAll(1)
})

t.test('in flight: a limit below the initial number → never exceeded', async t => {
  const work = new ControlledWork(3)
  for (let round = 0; round < 3; round++) {
    t.equal(await work.fill(), 3)
    await work.completeAll(1)
  }
})

t.test('in flight: large values → only as many as the limit of bytes allows; one over this limit → alone', async t => {
  const work = new ControlledWork(200)
  t.equal(await work.fill(inFlightBytesMax / 4), 4)
  await work.completeAll(1)
  const large = new ControlledWork(200)
  t.equal(await large.fill(2 * inFlightBytesMax), 1)
  await large.completeAll(1)
})

t.test('in flight: work fails → adding more, waiting for one and waiting for all reject with its error', async t => {
  const failing = async (): Promise<InFlight> => {
    const inFlight = new InFlight(4, { now: () => 0 })
    await inFlight.add(async () => {
      throw new Error('broken')
    })
    await turn()
    return inFlight
  }
  await rejectsWith(
    t,
    (await failing()).add(async () => {}),
    { message: 'broken' }
  )
  await rejectsWith(t, (await failing()).oneEnded(), { message: 'broken' })
  await rejectsWith(t, (await failing()).drained(), { message: 'broken' })
})

t.test(
  'line queue: the first line is produced last → the queue fills up to its limit, then writes all lines in order',
  async t => {
    let text = ''
    const lines = new LineQueue(async more => {
      text += more
    })
    const putFirst = lines.place()
    for (let at = 1; at < linesHeldMax; at++) {
      t.notOk(lines.isFull)
      lines.place()(`${at}\n`)
      await lines.advance(true)
    }
    t.ok(lines.isFull)
    t.equal(text, '')
    putFirst('0\n')
    await lines.advance(true)
    t.notOk(lines.isFull)
    t.equal(text, Array.from({ length: linesHeldMax }, (_, at) => `${at}\n`).join(''))
  }
)
