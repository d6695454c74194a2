/*
 * What the `check.mjs` of each project uses. A check runs in an installed copy of its folder, and fails by throwing. Afterwards
 * scripts/frameworks.mjs ends the processes that are left.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { basename } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'

const pollMs = 100

// Each program adds a listener for the exit.
process.setMaxListeners(0)

/** Starts Node, or another runtime, with these arguments. Its output is collected, and printed if the check fails. */
export function start(args, env = {}, runtime = process.execPath) {
  const child = spawn(runtime, args, { env: { ...process.env, ...env }, stdio: ['ignore', 'pipe', 'pipe'] })
  const ended = once(child, 'close').then(([status, signal]) => status ?? signal)
  const stop = (signal = 'SIGTERM') => {
    child.kill(signal)
    return ended
  }
  const program = { output: '', ended, stop }
  for (const stream of [child.stdout, child.stderr]) stream.setEncoding('utf8').on('data', text => (program.output += text))
  process.on('exit', status => status !== 0 && console.log(`--- ${basename(runtime)} ${args.join(' ')}\n${program.output}`))
  return program
}

/** Runs a program to its end, which must have status 0. @returns its output */
export async function run(args, env, runtime = process.execPath) {
  const program = start(args, env, runtime)
  const status = await program.ended
  if (status !== 0) throw new Error(`${basename(runtime)} ${args.join(' ')} ended with ${status}`)
  return program.output
}

/** Repeats `attempt` while it throws or gives a falsy value. @returns its value */
export async function until(what, attempt, limitMs = 90_000) {
  const deadlineMs = performance.now() + limitMs
  let cause
  while (performance.now() < deadlineMs) {
    try {
      const value = await attempt()
      if (value) return value
    } catch (error) {
      cause = error
    }
    await pause(pollMs)
  }
  throw new Error(`timed out after ${limitMs} ms, waiting until ${what}`, { cause })
}

export async function freePort() {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address()
  await once(server.close(), 'close')
  return port
}

/** @returns the JSON of a successful reply */
export async function request(port, path, options) {
  const reply = await fetch(`http://127.0.0.1:${port}${path}`, { signal: AbortSignal.timeout(60_000), ...options })
  if (!reply.ok) throw new Error(`${path} answered ${reply.status}: ${await reply.text()}`)
  return await reply.json()
}
