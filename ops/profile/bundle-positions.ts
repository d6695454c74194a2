import { readFileSync } from 'node:fs'
import { SourceMap, type SourceMapPayload } from 'node:module'
import { fileURLToPath } from 'node:url'

/** The original position of bundled code. Lines and columns count from 0. */
export interface ModulePosition {
  readonly url: string
  readonly line: number
  readonly column: number
}

/** Node's `CallSite` type does not declare `toString`. */
type Frame = NodeJS.CallSite & { toString(): string }

const framePlace = /(file:[^()\s]+\/deploy\/bundles\/[^()\s]+\.js):(\d+):(\d+)/
/**
 * The NATS library takes this trace whenever a connection closes, and never shows it. Reading the source maps for it would block
 * the thread for about 0.1 s, and take up to 16 MB for the rest of its life.
 */
const closeTraceHead = 'Error: close trace'
const maps = new Map<string, SourceMap | undefined>()

/** @returns undefined for code that is not in a bundle of this package */
export function positionInModule(url: string, line: number, column: number): ModulePosition | undefined {
  if (!url.includes('/deploy/bundles/')) return undefined
  const entry = mapOf(url)?.findEntry(line, column)
  if (entry === undefined || !('originalSource' in entry)) return undefined
  return { url: new URL(entry.originalSource, url).href, line: entry.originalLine, column: entry.originalColumn }
}

/**
 * Makes this thread's stack traces name modules instead of bundles. Node can do this too, but it reads the source maps at every
 * start. Here they are not read until a trace needs them.
 */
export function nameModulesInStacks(): void {
  Error.prepareStackTrace = (error, frames) => {
    const head = headOf(error)
    const places = frames.map(frame => (frame as Frame).toString())
    return [head, ...(head === closeTraceHead ? places : places.map(inModule))].join('\n    at ')
  }
}

function inModule(frame: string): string {
  return frame.replace(framePlace, (place, url: string, line: string, column: string) => {
    const found = positionInModule(url, Number(line) - 1, Number(column) - 1)
    return found === undefined ? place : `${found.url}:${found.line + 1}:${found.column + 1}`
  })
}

function headOf(error: Error): string {
  try {
    return String(error)
  } catch {
    return 'Error'
  }
}

function mapOf(url: string): SourceMap | undefined {
  if (!maps.has(url)) maps.set(url, readMap(`${fileURLToPath(url)}.map`))
  return maps.get(url)
}

/** Traces must not fail, so a missing or damaged map is ignored. */
function readMap(path: string): SourceMap | undefined {
  try {
    return new SourceMap(JSON.parse(readFileSync(path, 'utf8')) as SourceMapPayload)
  } catch {
    return undefined
  }
}
