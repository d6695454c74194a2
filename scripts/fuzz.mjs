// npm run fuzz: builds what has changed, then tries the parsers with hostile inputs. See docs/internals/testing.md.
import './node-version.mjs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { build, buildIsCurrent, root } from './build.mjs'
import { fail } from './set-up-error.mjs'

try {
  if (!buildIsCurrent()) await build()
} catch (error) {
  fail(error)
}
await import(pathToFileURL(join(root, 'build', 'test', 'fuzz', 'fuzz.js')).href)
