import { existsSync } from 'node:fs'
import { createRequire } from 'node:module'
import { HostStartError } from './host-start-error.ts'

/**
 * A host's threads start from files of the package, which an application's bundle does not have.
 * @param call name of the function that needs them
 * @throws {HostStartError} this module is part of such a bundle
 */
export function checkNotBundled(call: string): void {
  if (isInPackage()) return
  const advice =
    "mark carillon as external, with --external:carillon in esbuild or serverExternalPackages: ['carillon'] in Next.js"
  throw new HostStartError('failed', `${call} cannot run in a bundle, because its threads load files from the package: ${advice}`)
}

/** A bundler leaves the file behind or renames it. A CommonJS bundle has no URL at all. */
function isInPackage(): boolean {
  if (!URL.canParse(import.meta.url)) return false
  const file = new URL('./embedded-thread.js', import.meta.url)
  return file.pathname.endsWith('/embedded-thread.js') && existsSync(file)
}

/**
 * Never called. It leads file tracers to the list that scripts/traced-files.mjs writes. Bundlers would fail on that list, so
 * `imports` in package.json leads them back to this module.
 */
export function tracedFiles(): unknown {
  const load = createRequire(import.meta.url)
  return load('#traced-files')
}
