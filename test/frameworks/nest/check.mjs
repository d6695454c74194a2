// NestJS, compiled to CommonJS: the types fit, Jest needs no set-up for the package, and data outlasts a restart.
import assert from 'node:assert/strict'
import { freePort, request, run, start, until } from '../programs.mjs'

await run(['node_modules/typescript/bin/tsc'])
await run(['node_modules/jest/bin/jest.js', '--no-watchman', '--cacheDirectory=../jest-cache'])

const port = await freePort()
for (const count of [1, 2]) {
  const app = start(['dist/main.js'], { PORT: port })
  assert.deepEqual(await until('the app answers', () => request(port, '/visits/home', { method: 'POST' })), { count })
  await app.stop()
}
