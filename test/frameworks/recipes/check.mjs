// The recipes of docs/integrations.md and the adapter for @fastify/session, as the installed manual prints them, against three
// hosts. Each runs in two servers, which have a client each.
import assert from 'node:assert/strict'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { startHost } from 'carillon'
import { run, until } from '../programs.mjs'
import { betterAuthWorks, fastifySessionWorks } from './logins.mjs'
import { fastifyLimitWorks, flexibleWorks, honoWorks, manyServersWork } from './rate-limits.mjs'
import { unstorageWorks } from './unstorage.mjs'

/** By the heading of the recipe. Each gets the recipe's module once for each server. */
const checks = {
  'Better Auth': betterAuthWorks,
  unstorage: unstorageWorks,
  'rate-limiter-flexible': flexibleWorks,
  '@fastify/rate-limit': fastifyLimitWorks,
  Hono: honoWorks,
  'A rate limit for many servers': manyServersWork
}
const servers = ['one', 'two']

/** @returns the heading and the first module and command of each section */
function sectionsOf(page) {
  const sections = readFileSync(`node_modules/carillon/docs/${page}`, 'utf8').split(/^#+ /m).slice(1)
  return sections.map(text => ({
    heading: text.slice(0, text.indexOf('\n')),
    code: /^```js\n(.*?)^```/ms.exec(text)?.[1],
    command: /^```sh\nnpx carillon (.*)\n```/m.exec(text)?.[1]
  }))
}

async function modulesOf(name, code) {
  for (const server of servers) writeFileSync(`${server}/${name}.js`, code)
  return await Promise.all(servers.map(server => import(`./${server}/${name}.js`)))
}

async function startCluster() {
  const settings = { logLevel: 'error', threads: 1, httpPort: 0, natsPort: 0, routePort: 0, monitorPort: 0 }
  const first = await startHost({ ...settings, name: 'a', data: './a' })
  const others = ['b', 'c'].map(name => startHost({ ...settings, name, data: `./${name}`, join: [first.route] }))
  const hosts = [first, ...(await Promise.all(others))]
  for (const host of hosts)
    await until('three hosts have joined', async () => {
      const { hosts: members } = await (await host.store()).admin('cluster')
      return members.filter(({ state }) => state === 'up').length === 3
    })
  return hosts
}

const compiler = 'node_modules/typescript/bin/tsc'
await run([compiler, '--module', 'nodenext', '--strict', '--noEmit', '--skipLibCheck', '--types', 'node', 'adapter-types.ts'])

const warnings = []
process.on('warning', warning => warnings.push(warning.message))
const [introduction, ...recipes] = sectionsOf('integrations.md')
assert.deepEqual(
  recipes.map(({ heading }) => heading),
  Object.keys(checks)
)

const hosts = await startCluster()
process.env.CARILLON_SERVERS = hosts.map(({ nats }) => nats).join(',')
for (const server of servers) mkdirSync(server)
const stores = (await modulesOf('store', introduction.code)).map(({ store }) => store)

for (const [at, { heading, code, command }] of recipes.entries()) {
  if (command !== undefined) await run(['node_modules/.bin/carillon', ...command.split(' ')])
  await checks[heading](await modulesOf(`recipe-${at}`, code), stores[0])
  console.log(heading)
}

// This example is a part of a program, which has to supply three variables.
const { heading, code } = sectionsOf('adapters.md').find(each => each.heading === '@fastify/session')
const before = "import Fastify from 'fastify'\nimport { store } from './store.js'\n"
const variables = "export const app = Fastify({ trustProxy: true })\nconst secret = 's'.repeat(32)\n"
await fastifySessionWorks(await modulesOf('sessions', before + variables + code), stores[0])
console.log(heading)

assert.deepEqual(warnings, [])
await Promise.all(stores.map(store => store.close()))
await Promise.all(hosts.map(host => host.stop()))
