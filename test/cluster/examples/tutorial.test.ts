// test: seconds 420
import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { inheritedEnvironment } from '../../../bench/targets/processes.ts'
import { carillonPath, isRunning } from '../../../deploy/host-process.ts'
import { natsBinary } from '../../bus/nats-fixture.ts'
import { read, root } from '../../project/checkout.ts'
import { freeBasePort, temporaryDirectory } from '../cluster-rig.ts'
import { examplesOf } from './document-examples.ts'

const stepMsMax = 120_000
const page = read('docs/tutorial.md')

// test/project/package.test.ts installs the package. Here it is linked, and the ports are moved to free ones.
t.test('docs/tutorial.md: its files and commands, in order → each succeeds, and prints what the page shows', async t => {
  const cwd = temporaryDirectory(t)
  mkdirSync(join(cwd, 'node_modules'))
  symlinkSync(root, join(cwd, 'node_modules/carillon'))
  const offset = (await freeBasePort()) - 7070
  const steps = page
    .replace(/\b7[0468][27]\d\b/g, port => String(Number(port) + offset))
    .replaceAll('npx carillon', `"${process.execPath}" "${carillonPath}"`)
    .split(/^## \d\. /m)
    .slice(1)
  const env = inheritedEnvironment()
  // If a server is named, `carillon setup` downloads none.
  env['CARILLON_NATS_SERVER'] = (await natsBinary()).path
  const hosts = new Map<string, ChildProcess>()
  t.teardown(() => Promise.all([...hosts.values()].map(interrupt)))

  async function type(line: string): Promise<string> {
    const [, name, value] = /^export (\w+)=(.*)/.exec(line) ?? []
    const host = /^sh host\.sh (\d)/.exec(line)?.[1]
    if (name !== undefined) env[name] = value
    else if (host !== undefined) await openTerminal(host, line)
    else return (await promisify(execFile)('sh', ['-c', `exec ${line}`], { cwd, env, timeout: stepMsMax })).stdout
    return ''
  }

  async function openTerminal(host: string, line: string): Promise<void> {
    // Over the channel, a host notices that this process has ended.
    const child = spawn('sh', ['-c', `exec ${line}`], {
      cwd,
      env: inheritedEnvironment(),
      stdio: ['ignore', 'ignore', 'pipe', 'ipc']
    })
    hosts.set(host, child)
    let log = ''
    child.stderr!.setEncoding('utf8').on('data', (text: string) => void (log += text))
    await until(`host ${host} runs`, () => log.includes('the host runs') || !isRunning(child), stepMsMax)
    if (!isRunning(child)) throw new Error(`${line}: ${log}`)
  }

  t.equal(steps.length, 6)
  let transcript = ''
  for (const step of steps) {
    for (const [, host] of step.matchAll(/Press Ctrl-C in the terminal of host (\d)/g)) await interrupt(hosts.get(host!)!)
    for (const { code, printed } of examplesOf(step)) {
      const file = /^(?:\/\/|#) (\S+)\n/.exec(code)?.[1]
      let output = ''
      if (file !== undefined) writeFileSync(join(cwd, file), code)
      else for (const line of code.split('\n')) output += await type(line)
      if (printed !== '') t.equal(output.trim(), printed)
      transcript += output
    }
  }
  t.match(transcript, /^HOST +STATE +FOUND +VERSION /m)
  t.match(transcript, /^backup \S+: 2 records: 2 written as new values$/m)
  t.notMatch(transcript, /\b(cuts?|dots?)\b/i, 'no command uses a term that the page would have to explain')
})

async function interrupt(host: ChildProcess): Promise<void> {
  if (isRunning(host) && host.kill('SIGINT')) await once(host, 'exit')
}
