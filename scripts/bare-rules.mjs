// What a run of bare-machine.mjs may read, write and skip.
import { execFileSync } from 'node:child_process'
import { readdirSync, realpathSync, statSync, symlinkSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { SetUpError } from './set-up-error.mjs'

export const checkoutName = 'my Glöckchen'
/** The short form consists of files that depend on programs and rights, so about a fifth of its tests skip. */
export const skippedPercentMax = { all: 2, short: 30, chosen: 100 }
/** The names in .gitignore, and the core dumps of processes that tests crash on purpose. */
const ignoredName = /^(?:node_modules|\.?build|\.setup|\.tap|coverage|data|secrets|.*\.(?:log|cpuprofile)|core(?:[.-].*)?)$/

/** @throws {SetUpError} if too many tests skipped for this form of the run */
export function checkSkips(passed, skipped, form) {
  const [percent, percentMax] = [(100 * skipped) / (passed + skipped), skippedPercentMax[form]]
  if (percent > percentMax)
    throw new SetUpError(
      `${percent.toFixed(1)} % of the tests skipped, and ${percentMax} % may: let more of them use Node alone.`
    )
}

/** All paths below `top`, except those that a run may write. */
export function watchedEntries(top, folder = '') {
  return readdirSync(join(top, folder), { withFileTypes: true }).flatMap(entry => {
    const path = join(folder, entry.name)
    if (path === 'tmp' || (folder.startsWith(checkoutName) && ignoredName.test(entry.name))) return []
    return entry.isDirectory() ? [path, ...watchedEntries(top, path)] : [path]
  })
}

/** Links to a program, or to a copy if other users cannot reach it. npm and npx need their whole package. */
export function linkForAll(program, link) {
  const real = realpathSync(program)
  if (isPublic(real)) return symlinkSync(real, link)
  const source = real.replace(/\/bin\/np[mx]-cli\.js$/, '')
  const copy = source === real ? link : `${link}-package`
  execFileSync('cp', ['-RL', source, copy])
  execFileSync('chmod', ['-R', 'a+rX', copy])
  if (copy !== link) symlinkSync(join(copy, relative(source, real)), link)
}

function isPublic(path) {
  return path === '/' || ((statSync(path).mode & 0o001) !== 0 && isPublic(dirname(path)))
}
