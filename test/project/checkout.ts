import { execFile } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'

/** The top folder of the checkout, wherever this file was compiled to. */
export const root = (() => {
  let folder = dirname(fileURLToPath(import.meta.url))
  while (!existsSync(join(folder, 'package-lock.json'))) {
    if (folder === dirname(folder)) throw new Error(`no package-lock.json above ${import.meta.url}: run the tests in a checkout`)
    folder = dirname(folder)
  }
  return folder
})()

export interface Outcome {
  readonly status: number
  readonly stdout: string
  readonly stderr: string
}

/** Runs a script of `scripts/`, or any script by its absolute path, until it ends. */
export function runScript(name: string, args: readonly string[], env: NodeJS.ProcessEnv = {}): Promise<Outcome> {
  const path = name.startsWith('/') ? name : join(root, 'scripts', name)
  return new Promise(resolve => {
    execFile(
      process.execPath,
      [path, ...args],
      { env: { ...process.env, ...env }, maxBuffer: 16 * 1024 * 1024 },
      (error, stdout, stderr) => {
        resolve({ status: error === null ? 0 : Number(error.code ?? 1), stdout, stderr })
      }
    )
  })
}

/** Loads a module of `scripts/`, which is not compiled. `T` is its expected type. */
export async function loadScript<T>(name: string): Promise<T> {
  return (await import(pathToFileURL(join(root, 'scripts', name)).href)) as T
}

/** Writes files, and creates their folders. */
export function writeTree(top: string, files: Readonly<Record<string, string>>): void {
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(top, name)), { recursive: true })
    writeFileSync(join(top, name), text)
  }
}

/** The text of a file of the checkout. */
export function read(name: string): string {
  return readFileSync(join(root, name), 'utf8')
}
