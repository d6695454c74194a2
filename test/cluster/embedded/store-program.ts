import { spawn } from 'node:child_process'
import { once } from 'node:events'
import type { Test } from 'tap'

const index = new URL('../../../index.js', import.meta.url).href

/** Runs a program that has opened `store` in the directory. */
export function program(t: Test, data: string, code: string) {
  const text = `import { openStore } from '${index}'\nconst store = await openStore({ data: ${JSON.stringify(data)} })\n${code}`
  const child = spawn(process.execPath, ['--input-type=module', '-e', text], { stdio: ['ignore', 'pipe', 'pipe'] })
  const running = { child, out: '', err: '', ended: once(child, 'close') }
  child.stdout.setEncoding('utf8').on('data', (more: string) => void (running.out += more))
  child.stderr.setEncoding('utf8').on('data', (more: string) => void (running.err += more))
  t.teardown(() => child.kill('SIGKILL'))
  return running
}
