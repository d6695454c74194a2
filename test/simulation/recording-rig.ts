import { drawScenario, type ScenarioOptions } from '../../simulation/scenario.ts'
import { runScenario } from '../../simulation/run.ts'
import { recordingParts } from '../../simulation/recording/recording-file.ts'
import { storeProgram } from '../../simulation/recording/store-program.ts'
import { ThreadRecording } from '../../simulation/recording/thread-recording.ts'
import { workloadNames } from '../../simulation/clients/workload.ts'

const fromMs = 11_000
const untilMs = 22_000

/** Records the actors of one host during a simulated run. @returns the recording's file, and the violations of the run */
export function recordedRun(options: Partial<ScenarioOptions>, bytesMax = Number.POSITIVE_INFINITY) {
  const scenario = drawScenario({
    ...{ seed: 1, hosts: 4, minutes: 0.25, clients: 6, faults: [], workloads: workloadNames.filter(name => name !== 'large') },
    ...options
  })
  const program = storeProgram()
  const threads: { readonly name: string; readonly chunks: Buffer[] }[] = []
  const { violations } = runScenario(scenario, {
    onCluster: ({ simulation }) =>
      simulation.at(fromMs, () => {
        for (const [name, { system }] of simulation.host('h1').threads) {
          const chunks: Buffer[] = []
          let bytes = 0
          const append = (part: Buffer, length: number): boolean => {
            if ((bytes += length) > bytesMax) return false
            chunks.push(Buffer.from(part.subarray(0, length)))
            return true
          }
          const recording = new ThreadRecording(system, { append }, (_, kind) => program.behaviour(kind) !== undefined)
          recording.begin()
          threads.push({ name, chunks })
          simulation.at(untilMs, () => recording.end())
        }
      })
  })
  const info = { host: 'h1', release: '0', began: new Date(0).toISOString(), seconds: 11, ended: 'the time limit was reached' }
  const steps = threads.map(({ name, chunks }) => ({ name, steps: Buffer.concat(chunks) }))
  return { file: Buffer.concat(recordingParts(info, steps)), violations }
}
