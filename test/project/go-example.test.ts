import { execFileSync } from 'node:child_process'
import t from 'tap'
import { goFiles, lacksGo } from '../cluster/examples/go-writers.ts'
import { withHome } from '../own-home.ts'

t.test('examples/go: its files and the program of its tests → gofmt changes nothing', { skip: lacksGo }, async t => {
  t.equal(execFileSync('gofmt', ['-d', ...goFiles], { encoding: 'utf8', env: withHome(t.testdir()) }), '')
})
