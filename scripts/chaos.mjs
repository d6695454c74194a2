// npm run chaos: sets up what is missing, then runs hosts as real processes and injects faults. See docs/internals/testing.md.
// CHAOS_BUILD=DIR runs the build in that folder, without set-up.
import './node-version.mjs'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { root } from './build.mjs'
import { fail } from './set-up-error.mjs'
import { setUp } from './setup.mjs'

const buildFolder = process.env.CHAOS_BUILD
try {
  if (buildFolder === undefined) process.env.CARILLON_NATS_SERVER = await setUp()
} catch (error) {
  fail(error)
}
await import(pathToFileURL(join(resolve(root, buildFolder ?? 'build'), 'chaos', 'chaos.js')).href)
