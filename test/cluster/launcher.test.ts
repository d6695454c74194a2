// test: seconds 120
import { spawn } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import t, { type Test } from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import { hasProc, processesWith } from './processes.ts'
import { freeBasePort, temporaryDirectory } from './cluster-rig.ts'

const carillon = fileURLToPath(new URL('../../deploy/carillon.js', import.meta.url))

/** Starts a cluster as npm does: from a shell that waits for it and forwards no signals. @returns the shell, once the cluster runs */
async function shellWithCluster(t: Test, data: string) {
  const basePort = await freeBasePort()
  const shell = spawn(
    '/bin/sh',
    ['-c', '"$0" "$@"; exit $?', process.execPath, carillon, 'dev', '--hosts', '1', '--data', data, '--base-port', `${basePort}`],
    {
      env: { ...process.env, npm_lifecycle_event: 'start' },
      stdio: ['ignore', 'pipe', 'inherit']
    }
  )
  t.teardown(() => {
    for (const { pid } of processesWith(data)) process.kill(pid, 'SIGKILL')
  })
  let output = ''
  shell.stdout.setEncoding('utf8').on('data', (text: string) => void (output += text))
  await until('the cluster runs', () => output.includes('Carillon runs'), 60_000)
  return shell
}

t.test(
  'npm start: SIGTERM ends only the shell that npm started → the cluster ends by itself, and no process is left',
  { skip: !hasProc },
  async t => {
    const data = temporaryDirectory(t)
    const shell = await shellWithCluster(t, data)
    shell.kill('SIGTERM')
    await until('all processes have ended', () => processesWith(data).length === 0, 20_000)
    t.equal(shell.signalCode, 'SIGTERM')
  }
)
