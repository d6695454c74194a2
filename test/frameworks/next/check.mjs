// A page and a route count in one store: in development, after a reload, and from the standalone output.
import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { freePort, request, run, start, until } from '../programs.mjs'

const next = 'node_modules/next/dist/bin/next'
const port = await freePort()
const env = { DATA: resolve('data'), PORT: String(port), HOSTNAME: '127.0.0.1' }
let count = 0

async function visitRoute() {
  const reply = await request(port, '/visits')
  assert.equal(reply.count, ++count)
  return reply
}

async function serve(args) {
  const server = start(args, env)
  await until('Next.js is ready', () => server.output.includes('Ready'))
  await visitRoute()
  assert.match(await (await fetch(`http://127.0.0.1:${port}/`)).text(), new RegExp(`<p>Visit ${++count}</p>`))
  return server
}

const development = await serve([next, 'dev', '--hostname', env.HOSTNAME])
writeFileSync('lib/visits.js', readFileSync('lib/visits.js', 'utf8').replace("'first'", "'second'"))
await until('the module that opens the store is reloaded', async () => (await visitRoute()).edition === 'second')
await development.stop()

assert.doesNotMatch(await run([next, 'build'], env), /carillon\/build|can't resolve/i)
// Outside the project, so that Node finds only the traced files.
const standalone = join(mkdtempSync(resolve('../standalone-')), 'app')
renameSync('.next/standalone', standalone)
await (await serve([join(standalone, 'server.js')])).stop()
