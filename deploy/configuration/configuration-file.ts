import { readFileSync, statSync } from 'node:fs'
import { createRequire } from 'node:module'
import type * as Yaml from 'yaml'
import { textOfFileBytes } from '../../api/file-text.ts'
import { isObject } from '../../model/value-checks.ts'
import { ConfigurationError } from './configuration-error.ts'

/** A configuration file's text and where it was found. */
export interface ConfigurationFile {
  readonly path: string
  readonly text: string
}

type FileEntry = readonly [key: string, value: unknown]

export const defaultConfigurationPath = 'carillon.yaml'
const fileBytesMax = 64 * 1024
/** Limit on lines with settings, not counting comments. */
const linesMax = 2_000
/** Limit on brackets that are open at once, and on markers such as `- ` and `: ` in one line. */
const nestingMax = 64
const groupDepthMax = 4
const load = createRequire(import.meta.url)

/**
 * @param path the requested file; undefined: carillon.yaml in the working directory, if it exists
 * @throws {ConfigurationError} the requested file cannot be read, or the file is too large
 */
export function readConfigurationFile(path: string | undefined): ConfigurationFile | undefined {
  const wanted = path ?? defaultConfigurationPath
  try {
    const { size } = statSync(wanted)
    if (size > fileBytesMax) throw problem(wanted, `is ${size} bytes, over the limit of ${fileBytesMax}: shorten it.`)
    return { path: wanted, text: textOfFileBytes(readFileSync(wanted)) }
  } catch (error) {
    if (path === undefined && (error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    if (error instanceof ConfigurationError) throw error
    throw problem(wanted, `cannot be read: ${(error as Error).message}.`)
  }
}

/**
 * Flatten groups into dotted keys: `http: { port: 1 }` becomes `http.port`.
 * @throws {ConfigurationError} the file is not valid YAML, or not a map
 */
export function flattenedFile(file: ConfigurationFile): readonly FileEntry[] {
  const excess = excessIn(file.text)
  if (excess !== undefined) throw problem(file.path, excess)
  // Loaded only when there is a file: most hosts are configured by flags and variables.
  const { parseDocument, LineCounter } = load('yaml') as typeof Yaml
  const lines = new LineCounter()
  const document = parseDocument(file.text, { prettyErrors: false, lineCounter: lines })
  // With an unknown tag, as in `!env NAME`, the rest would be taken for the value.
  const broken = document.errors[0] ?? document.warnings.find(({ code }) => code === 'TAG_RESOLVE_FAILED')
  if (broken !== undefined) {
    const { line, col } = lines.linePos(broken.pos[0])
    throw problem(file.path, nonAsciiSpaceIn(file.text) ?? `is not valid YAML: ${broken.message} at line ${line}, column ${col}.`)
  }
  let content: unknown
  try {
    content = document.toJS({ maxAliasCount: 16 })
  } catch (error) {
    throw problem(file.path, `is not valid YAML: ${(error as Error).message}.`)
  }
  const flat: FileEntry[] = []
  if (content === null || content === undefined) return flat
  if (!isObject(content)) throw problem(file.path, 'is not a map of settings: write one `key: value` per line.')
  flatten(content, '', 1, flat)
  return flat
}

/**
 * Says which limit the text exceeds; undefined if none. No real configuration comes near these limits. They protect the YAML
 * parser, which recurses into nested values until the process crashes, and compares each key with all others.
 */
function excessIn(text: string): string | undefined {
  if (text.length > fileBytesMax) return `has ${text.length} characters, over the limit of ${fileBytesMax}: shorten it.`
  let [open, lines] = [0, 0]
  for (const [index, line] of text.split('\n').entries()) {
    if (/^\s*(?:#|$)/.test(line)) continue
    if (++lines > linesMax) return `has more than ${linesMax} lines of settings: shorten it.`
    let deepest = line.match(/[-?:](?=\s|$)/g)?.length ?? 0
    for (const [bracket] of line.matchAll(/[[\]{}]/g)) {
      open = Math.max(0, open + (bracket === '[' || bracket === '{' ? 1 : -1))
      deepest = Math.max(deepest, open)
    }
    if (deepest > nestingMax)
      return `is nested deeper than ${nestingMax} levels on line ${index + 1}: write one \`key: value\` per line.`
  }
  return undefined
}

/** Finds a non-ASCII space, as pasted from a web page. It looks like a space, but YAML reads it as a letter. */
function nonAsciiSpaceIn(text: string): string | undefined {
  for (const [index, line] of text.split('\n').entries()) {
    const [space] = /[\u00a0\u2000-\u200b\u202f\u3000]/.exec(line.replace(/(?:^|\s)#.*$/, '')) ?? []
    const code = space?.charCodeAt(0).toString(16).toUpperCase().padStart(4, '0')
    if (code !== undefined) return `has U+${code} instead of a space on line ${index + 1}: type a plain space.`
  }
  return undefined
}

function flatten(group: Record<string, unknown>, prefix: string, depth: number, flat: FileEntry[]): void {
  for (const [name, value] of Object.entries(group)) {
    const key = prefix + name
    if (isObject(value) && depth < groupDepthMax) flatten(value, `${key}.`, depth + 1, flat)
    else flat.push([key, value])
  }
}

function problem(path: string, what: string): ConfigurationError {
  return new ConfigurationError([{ key: path, source: path, text: `${path} ${what}` }])
}
