// npm runs this before it packs the folder: on `npm pack`, on `npm publish`, and for installations from git or from a folder.
import './node-version.mjs'
import { realpathSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { build, buildIsCurrent, root } from './build.mjs'
import { run } from './command.mjs'
import { npmCommand } from './dependencies.mjs'
import { exclusively } from './exclusive.mjs'
import { fail } from './set-up-error.mjs'

const { npm_command: command, npm_config_local_prefix: prefix, npm_lifecycle_event: event } = process.env
const isReleased = command === 'pack' || command === 'publish'
// `npm ci` and `npm install` in a checkout only install packages. Commands that need a build make it themselves.
const isOwnInstallation = !isReleased && prefix !== undefined && realpathSync(prefix) === root
// pnpm installs from git by `npm install` and `npm run prepack` in a clone. In a release, `prepare` follows `prepack`.
const isWanted = event === 'prepack' ? !isReleased : !isOwnInstallation

try {
  if (isWanted)
    await exclusively(join(root, '.setup', 'lock'), async () => {
      if (isReleased) {
        // No file of an earlier build may get into the package.
        rmSync(join(root, 'build'), { recursive: true, force: true })
        await build()
        await listParts()
      }
      // Committed code has already passed the type checks, so an installation skips them to save time.
      else if (!buildIsCurrent()) await build(root, { check: false })
    })
} catch (error) {
  fail(error)
}

/** Writes the packages that an installation consists of, as a CycloneDX bill of materials. */
async function listParts() {
  const [program, ...args] = npmCommand()
  const wanted = ['sbom', '--omit=dev', '--package-lock-only', '--sbom-format=cyclonedx', '--loglevel=error']
  const advice = 'Run "npm run lock", then pack again.'
  const parts = JSON.parse(await run(program, [...args, ...wanted], advice, { cwd: root }))
  writeFileSync(join(root, 'build', 'sbom.json'), JSON.stringify(parts))
}
