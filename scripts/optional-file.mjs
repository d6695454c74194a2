import { readFileSync } from 'node:fs'

/** @returns the text of the file; undefined if there is no such file */
export function readIfThere(path) {
  try {
    return readFileSync(path, 'utf8')
  } catch (error) {
    if (error.code === 'ENOENT') return undefined
    throw error
  }
}
