// test: slow, seconds 300
import t from 'tap'
import { type FaultKind, faultKinds, type PlannedFault } from '../../simulation/faults/fault-plan.ts'
import { runScenario } from '../../simulation/run.ts'
import { drawScenario, type Scenario } from '../../simulation/scenario.ts'
import { workloadNames, workloads } from '../../simulation/clients/workload.ts'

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

/** A batch is sent early if it is full, but only encoded messages have a size. Large values would change the times. */
const smallValues = workloadNames.filter(name => !workloads[name].isLarge)

t.test('messages are passed by reference instead of encoded → the same history, so no actor changes a message', async t => {
  for (const seed of [11, 12, 13]) {
    const plain = drawScenario({ seed, minutes: 0.1, faults: faultKinds, workloads: smallValues })
    t.equal(
      runScenario({ ...plain, encodes: false }).traceHash,
      runScenario({ ...plain, encodes: true }).traceHash,
      `seed ${seed}`
    )
  }
})
