// Express under nodemon and under `node --watch`, both without configuration: only edits restart it, and its data stays.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { freePort, request, start, until } from '../programs.mjs'

let edition = 0

/** @returns what the watcher printed from the first answer on */
async function editUnder(...watcher) {
  const port = await freePort()
  const program = start([...watcher, 'app.mjs'], { PORT: port })
  const serving = () => until(`edition ${edition} answers`, async () => (await request(port, '/')).edition === edition)
  await serving()
  const startLength = program.output.length
  await request(port, `/note-${edition}`, { method: 'PUT' })
  writeFileSync('edition.mjs', `export const edition = ${++edition}\n`)
  await serving()
  for (let earlier = 0; earlier < edition; earlier++) assert.equal(await request(port, `/note-${earlier}`), earlier)
  await program.stop()
  return program.output.slice(startLength)
}

const output = await editUnder('node_modules/nodemon/bin/nodemon.js', '--verbose', '--no-colours')
// After each restart, nodemon names the files that caused it.
const causes = [...output.matchAll(/restarting due to changes.*\n\[nodemon\] (.+)/g)].map(([, file]) => file)
assert.deepEqual(new Set(causes), new Set(['edition.mjs']))
await editUnder('--watch')
