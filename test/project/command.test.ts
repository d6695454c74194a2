import { spawn } from 'node:child_process'
import { pathToFileURL } from 'node:url'
import { join } from 'node:path'
import t from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import { hasProc, processesWith } from '../cluster/processes.ts'
import { root } from './checkout.ts'

const command = pathToFileURL(join(root, 'scripts', 'command.mjs')).href

t.test('command: the script that started it ends → the command and its children end, too', { skip: !hasProc }, async t => {
  // A duration that no other process sleeps for.
  const seconds = `3${process.pid}`
  const text = `import { attempt } from '${command}'
    void attempt('/bin/sh', ['-c', 'sleep ${seconds} & wait'])
    process.stdin.once('data', () => process.exit(0))`
  const script = spawn(process.execPath, ['--input-type=module', '-e', text], { stdio: ['pipe', 'inherit', 'inherit'] })
  const sleeping = () => processesWith(`sleep ${seconds}`).filter(({ pid }) => pid !== script.pid)
  t.teardown(() => {
    for (const { pid } of sleeping()) process.kill(pid, 'SIGKILL')
  })
  await until('the command and its child run', () => sleeping().length === 2)
  script.stdin.write('end\n')
  await until('both ended', () => sleeping().length === 0)
  t.equal(script.signalCode, null)
})
