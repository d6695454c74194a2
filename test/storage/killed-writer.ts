import { spawn, type ChildProcess } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import type { Key } from '../../model/key.ts'
import { tableDirectory } from '../../storage/table/table.ts'
import { writerKey } from './continuous-writer.ts'

/**
 * What a process does besides writing. It compacts the table or its parts, or divides it. It does so not at all, again and again,
 * or until it reaches a point, where it stays.
 */
export type Course = readonly [
  work: 'table' | 'part' | 'division',
  until: 'none' | 'again' | 'begun' | 'round' | 'copied' | 'renamed' | 'replaced'
]

const points = ['round', 'copied', 'renamed', 'replaced'] as const

/** So many lives of a process with a table that is one file. The first five meet a compaction. */
export function singleCourses(rounds: number): Course[] {
  return Array.from({ length: rounds }, (_, at) => ['table', points[at] ?? (at === 4 || at % 3 === 2 ? 'again' : 'none')])
}

/** The lives of two processes, which together are killed at each point of a division, and of a part's compaction. */
export const dividedCourses: readonly (readonly Course[])[] = [
  [
    ['table', 'none'],
    ...(['begun', 'round', 'copied', 'renamed'] as const).map(point => ['division', point] as const),
    ['part', 'none'],
    ['part', 'again'],
    ['part', 'none']
  ],
  [['division', 'replaced'], ...points.map(point => ['part', point] as const), ['part', 'none']]
]

/** What a start should leave in the table's folder after a life. */
export function filesAfter([work, until]: Course): string[] {
  const isDivided = work === 'part' || (work === 'division' && (until === 'renamed' || until === 'replaced'))
  return ['data.mdb', 'lock.mdb', ...(isDivided ? ['parts'] : [])]
}

export function tableFilesIn(directory: string): string[] {
  return readdirSync(tableDirectory(directory))
    .filter(file => /\.mdb|^parts/.test(file))
    .sort()
}

/** Writes of a process that were acknowledged before it was killed. */
export class Acknowledged {
  /** The highest number of each key that was acknowledged, as committed or as flushed. */
  readonly any = new Map<Key, number>()
  /** The highest number of each key that was acknowledged as flushed. */
  readonly flushed = new Map<Key, number>()
  highest = 0

  note(number: number): void {
    this.highest = Math.max(this.highest, number)
    raise(this.any, number)
    if (number % 3 !== 0) raise(this.flushed, number)
  }
}

function raise(map: Map<Key, number>, number: number): void {
  const key = writerKey(number)
  if (number > (map.get(key) ?? 0)) map.set(key, number)
}

/** Runs a process that writes to `directory`. `kill` is called `afterMs` after the first acknowledgement, and must end it. */
export async function writeUntilKilled(
  directory: string,
  generation: number,
  course: Course,
  afterMs: number,
  acknowledged: Acknowledged,
  kill: (child: ChildProcess) => unknown
): Promise<void> {
  const program = fileURLToPath(new URL('./store-process.js', import.meta.url))
  const first = acknowledged.highest + 100_000
  const child = spawn(process.execPath, [program, directory, String(generation), String(first), ...course], {
    stdio: ['ignore', 'pipe', 'pipe']
  })
  let errorOutput = ''
  let rest = ''
  let timer: NodeJS.Timeout | undefined
  let isKilled = false
  child.stderr.on('data', (chunk: Buffer) => (errorOutput += chunk.toString()))
  child.stdout.on('data', (chunk: Buffer) => {
    timer ??= setTimeout(() => {
      isKilled = true
      void kill(child)
    }, afterMs)
    const lines = (rest + chunk.toString()).split('\n')
    rest = lines.pop()!
    for (const line of lines) acknowledged.note(Number(line))
  })
  await new Promise(resolve => child.on('close', resolve))
  clearTimeout(timer)
  if (!isKilled) throw new Error(`the writer exited before it was killed: ${errorOutput.slice(0, 2_000)}`)
}
