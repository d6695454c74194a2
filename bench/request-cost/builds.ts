import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { promisify } from 'node:util'
import { carillonPath } from '../../deploy/host-process.ts'
import { buildOf } from '../../test/cluster/upgrades/earlier-build.ts'
import { say } from '../targets/setting.ts'
import type { Plan } from './plan.ts'

/** As in the tests of earlier releases, which share the cache of builds. */
const hashLength = 8

export interface Build {
  readonly name: string
  /** Path of its `carillon.js`. */
  readonly program: string
}

/**
 * Builds the commits that are not in the cache yet.
 * @returns the baseline first, and this checkout last
 * @throws {RangeError} a word of `--against` is neither a commit nor a built checkout
 */
export async function buildsOf({ against, hasControl }: Plan): Promise<Build[]> {
  const builds: Build[] = []
  for (const name of against) builds.push({ name, program: await programOf(name) })
  const control = hasControl ? [{ ...builds[0]!, name: 'control' }] : []
  return [...builds.toSpliced(1, 0, ...control), { name: 'checkout', program: carillonPath }]
}

async function programOf(word: string): Promise<string> {
  const program = resolve(word, 'build', 'deploy', 'carillon.js')
  if (existsSync(program)) return program
  const asked = ['-C', dirname(carillonPath), 'rev-parse', '--verify', '--end-of-options', `${word}^{commit}`]
  const { stdout: hash } = await promisify(execFile)('git', asked).catch(() => {
    throw new RangeError(
      `--against has "${word}", but the history has no such commit, and ${program} does not exist: fetch the commit, or build that checkout`
    )
  })
  say(`building ${word}, unless that has been done`)
  return await buildOf(hash.slice(0, hashLength))
}
