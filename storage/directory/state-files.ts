import { existsSync, readFileSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { replaceFile } from './durable-file.ts'

/*
 * The small JSON files in which a host keeps its state. They end in `.json`, or, in a program's directory, in `.state`: watchers
 * such as nodemon restart a program whenever a `.json` file changes. At any time only one of the two sets counts.
 */

const stateNames = ['identity', 'cluster', 'runs', 'users', 'record-keys'] as const

/**
 * Content of `cluster.json` once the `.state` files count. Releases that do not know them read this file before they change the
 * data, and refuse its version. Otherwise they would take the directory for a new one.
 */
const notice = `${JSON.stringify({ version: 'state-files', earlierReleases: 'rename each *.state to *.json first' })}\n`
/** A project's formatter may have added spaces. */
const noticeStart = /^\s*\{\s*"version":\s*"state-files"/

/** The path of one of these files, whether it exists or not. */
export function stateFile(directory: string, name: (typeof stateNames)[number]): string {
  return join(directory, `${name}.${isRenamed(directory) ? 'state' : 'json'}`)
}

/**
 * Makes the `.state` files count. Writing the notice switches all at once, so a crash leaves one whole set. The caller must hold
 * the directory's lock. Idempotent.
 */
export function renameStateFiles(directory: string): void {
  const earlier = stateNames.filter(name => existsSync(join(directory, `${name}.json`)))
  if (!isRenamed(directory)) {
    for (const name of earlier) {
      const path = join(directory, `${name}.json`)
      replaceFile(join(directory, `${name}.state`), readFileSync(path), statSync(path).mode & 0o777)
    }
  }
  if (!hasNotice(directory)) replaceFile(join(directory, 'cluster.json'), notice)
  for (const name of earlier) if (name !== 'cluster') rmSync(join(directory, `${name}.json`))
}

function isRenamed(directory: string): boolean {
  const has = (file: string): boolean => existsSync(join(directory, file))
  // The notice looks unimportant, so it may have been deleted.
  return has('cluster.json') ? hasNotice(directory) : has('identity.state') && !has('identity.json')
}

function hasNotice(directory: string): boolean {
  const path = join(directory, 'cluster.json')
  return existsSync(path) && noticeStart.test(readFileSync(path, 'utf8'))
}
