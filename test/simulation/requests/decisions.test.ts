// test: slow, seconds 300
import t from 'tap'
import { wireCodecs } from '../../../actors/wire.ts'
import type { Envelope } from '../../../bus/bus.ts'
import { codecRegistry } from '../../../bus/codec.ts'
import { Reader } from '../../../bus/encoding/reader.ts'
import { Writer } from '../../../bus/encoding/writer.ts'
import { MemoryBus } from '../../../bus/memory/memory-thread.ts'
import { type FaultKind, faultKinds, type PlannedFault } from '../../../simulation/faults/fault-plan.ts'
import { runScenario } from '../../../simulation/run.ts'
import { drawScenario, type Scenario } from '../../../simulation/scenario.ts'
import { workloadNames, workloads } from '../../../simulation/clients/workload.ts'

const hourMs = 3_600_000

/** Wall clocks of three hosts jump by up to an hour, forward or back, at different times. */
function jumps({ fromMs, untilMs }: Scenario): PlannedFault[] {
  const spanMs = untilMs - fromMs
  return [-hourMs, hourMs, hourMs / 2].map((offsetMs, index) => ({
    kind: 'skew',
    host: `h${index + 1}`,
    offsetMs,
    atMs: fromMs + Math.floor((spanMs * index) / 6),
    lastsMs: Math.floor(spanMs / 2)
  }))
}

const scenario = (seed: number, faults: readonly FaultKind[]) => drawScenario({ seed, minutes: 0.1, faults })

t.test('I11: the same run, but wall clocks jump by an hour → the same messages at the same times', async t => {
  for (const seed of [1, 2]) {
    // Expiry is the exception that I11 names.
    const plain = { ...scenario(seed, ['delay', 'loss', 'kill', 'cut']), hasExpiry: false }
    const skewed = { ...plain, faults: [...plain.faults, ...jumps(plain)] }
    const [a, b] = [messagesOf(plain), messagesOf(skewed)]
    t.equal(a.length, b.length)
    t.equal(
      a.findIndex((line, index) => line !== b[index]),
      -1,
      `seed ${seed}: no message differs`
    )
    t.ok(a.length > 3_000)
  }
})

/** All messages of a run, without their contents, because some contain the time of day. */
function messagesOf(scenario: Scenario): string[] {
  const lines: string[] = []
  runScenario(scenario, {
    onMessage: ({ atMs, from, to, message, isArrival }) => {
      lines.push(`${atMs} ${from} ${to.address} ${to.correlation} ${message.kind} ${isArrival}`)
    }
  })
  return lines
}

t.test('I29: all faults and workloads, the same seed → the same history; another seed → another history', async t => {
  const first = runScenario(scenario(7, faultKinds))
  t.same(runScenario(scenario(7, faultKinds)), first)
  t.not(runScenario(scenario(8, faultKinds)).traceHash, first.traceHash)
})

const smallValues = workloadNames.filter(name => !workloads[name].isLarge)

t.test('messages are passed by reference instead of encoded → the same history, so no actor changes a message', async t => {
  const histories = () =>
    [11, 12, 13].map(seed => {
      const drawn = drawScenario({ seed, minutes: 0.1, faults: faultKinds, workloads: smallValues })
      return runScenario({ ...drawn, encodes: false }).traceHash
    })
  const byReference = histories()
  // A bus with frames also compares clocks before a first write, which changes the times. So only the messages are encoded.
  const codec = codecRegistry(wireCodecs)
  const send = Reflect.get(MemoryBus.prototype, 'send')
  let encoded = 0
  t.teardown(() => void (MemoryBus.prototype.send = send))
  MemoryBus.prototype.send = function (envelope: Envelope) {
    const writer = new Writer()
    codec.write(envelope.message, writer)
    encoded++
    const { replyTo } = envelope.message
    const copy = codec.read(new Reader().open(Buffer.from(writer.view())))
    return send.call(this, { ...envelope, message: { ...copy, ...(replyTo && { replyTo }) } })
  }
  t.strictSame(histories(), byReference)
  t.ok(encoded > 10_000, `${encoded} messages`)
})
