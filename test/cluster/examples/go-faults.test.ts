// test: seconds 600
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import t from 'tap'
import { connect } from '../../../api/client/client.ts'
import { startPatientCluster } from '../cluster-rig.ts'
import { buildGoExample, lacksGo } from './go-writers.ts'

const waitMs = 120_000

/** For each fault of go-faults.go: its test, and the lines that it prints. */
const faults = {
  types: [
    'an update of a counter, set or map → refused, and nothing is stored',
    ['counter true []', 'set true []', 'map true []', 'consistent false [1]', 'plain false [1]']
  ],
  counts: [
    'increments in both kinds of bucket → the number and its first expiry; an overflow or a text is refused',
    ['plain', 'consistent'].flatMap(bucket =>
      ['9007199254740991 0 <nil>', 'bad_request refused', '0 2 <nil>', '-3 2 <nil>', 'bad_request refused', '[-3] <nil>'].map(
        line => `${bucket} ${line}`
      )
    )
  ],
  'lost-count': ['the reply to an increment is lost → it is not repeated', ['indeterminate sent 1', '2 0s <nil>']],
  moves: ['it moves several times → its list of servers does not grow', ['0 0']],
  start: [
    'two of three servers are silent, or the cluster has another name → it connects, or says so',
    ['<nil>', 'the cluster is named carillon, not yard: set Options.Cluster']
  ],
  blocked: ['a write to the socket blocks → calls end with their context', ['indeterminate', 'refused']],
  full: ['a write to the socket times out → the connection is replaced', ['limited true', 'indeterminate closed true', '<nil>']],
  late: ["an update's first attempt arrives after a later delete → the key stays deleted", ['answered', '[] <nil>']],
  'earlier-host': ['the host does not know deadlines → updates go on without them', ['[draft] <nil> deadlines 1']],
  'wrong-clock': ['its clock is years behind → updates go on without deadlines', ['[draft] <nil> deadlines 1']]
} as const

t.test('examples/go: one host, and faults in the socket → no call hangs or undoes a write', { skip: lacksGo }, async t => {
  const program = await buildGoExample(t)
  const { servers } = await startPatientCluster(t, { hosts: 1 })
  const store = await connect({ servers, timeoutMs: 30_000 })
  t.teardown(() => store.close())
  for (const type of ['counter', 'set', 'map', 'consistent'] as const) await store.bucket(type).configure({ type })

  for (const [fault, [title, lines]] of Object.entries(faults)) {
    await t.test(`examples/go: ${title}`, async t => {
      const { stdout } = await promisify(execFile)(program, servers, { env: { GO_FAULT: fault }, timeout: waitMs })
      t.strictSame(stdout.trimEnd().split('\n'), lines)
    })
  }
})
