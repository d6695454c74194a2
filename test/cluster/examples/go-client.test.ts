// test: seconds 900
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import t from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { keyExamples } from '../../project/key-examples.ts'
import { startPatientCluster } from '../cluster-rig.ts'
import { buildGoExample, lacksGo, startGoWriters, token } from './go-writers.ts'

const waitMs = 120_000

t.test(
  'examples/go: three writers in step, a restart and a kill → the lists and the group have every update',
  { skip: lacksGo },
  async t => {
    const program = await buildGoExample(t)
    const cluster = await startPatientCluster(t, { token })
    const behindFirewall = { askOwners: true, reaches: cluster.servers.join() }
    const writers = await startGoWriters(t, program, cluster, [{}, behindFirewall, { askOwners: true }])
    t.same(
      writers.printed('position').map(Number),
      keyExamples.map(({ position }) => position)
    )
    t.same(
      writers.printed('call'),
      ['[first] 1', '[second] 2', '[] 0', '[third] 2', 'too_large refused', '[tea,milk] text/csv'],
      'values, with hours to live or a content type'
    )
    await until('the second writer has failed to reach a thread', () => writers.printed('blocked').length > 0, waitMs)
    await until(
      'the third asks an owner that is not its server',
      async () => (await writers.getsByThread(3))['host-3.data-0']! > 0,
      waitMs
    )

    await writers.interrupt('host-1', 'SIGTERM')
    await writers.interrupt('host-2', 'SIGKILL')
    await writers.stopAndCheck()

    const options = { env: { CARILLON_TOKEN: token }, timeout: waitMs }
    const { stdout } = await promisify(execFile)(program, [cluster.servers.join(), 'red', 'green'], options)
    t.equal(stdout, 'annual report [green red]\n', 'main.go')
  }
)
