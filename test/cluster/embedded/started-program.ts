import { spawn, type SpawnOptionsWithoutStdio } from 'node:child_process'
import { once } from 'node:events'
import type { Test } from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { folderFor, natsBinary } from '../../bus/nats-fixture.ts'

const waitMs = 90_000

/** Starts a program, which is killed after the test, and waits until it prints something. */
export async function started(
  t: Test,
  program: string,
  words: readonly string[],
  ready: RegExp,
  options: SpawnOptionsWithoutStdio = {}
) {
  const child = spawn(program, words, options)
  const exited = once(child, 'exit')
  const end = (signal: NodeJS.Signals) => (child.kill(signal), exited)
  t.teardown(() => end('SIGKILL'))
  let printed = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', text => void (printed += text))
  child.on('exit', status => status && t.fail(`${program} has failed: ${printed}`))
  await until(`${program} prints ${ready}`, () => ready.test(printed), waitMs)
  return { end, printed, output: () => printed }
}

/** @returns the address of a new nats-server with JetStream */
export async function startJetStream(t: Test): Promise<string> {
  const flags = ['--jetstream', '--addr', '127.0.0.1', '--port', '-1', '--store_dir', await folderFor(t)]
  const { printed } = await started(t, (await natsBinary()).path, flags, /Server is ready/)
  return /client connections on (\S+)/.exec(printed)![1]!
}
