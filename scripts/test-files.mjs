// Finds the test files, and reads their marks. CONTRIBUTING.md explains the marks.
import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { root } from './build.mjs'
import { readIfThere } from './optional-file.mjs'
import { SetUpError } from './set-up-error.mjs'

/** When a file runs: in `npm test`, in the gate, with `--all`, or with `--soak`. The last such mark of a file counts. */
const tiers = ['quick', 'gate', 'slow', 'soak']

/** Marks of all files in a folder of test/. A file adds its own with `// test: MARK, MARK`. */
const folderMarks = {
  actors: ['background'],
  bench: ['slow'],
  browser: ['own process'],
  cluster: ['slow'],
  console: ['background'],
  fuzz: ['own process'],
  model: ['background'],
  simulation: ['gate', 'background']
}
const otherMark = /^(?:alone|background|own process|seconds \d+)$/
const fileSecondsDefault = 120

/** @returns all test files with their marks, sorted by the name of their source, such as `test/model/ring.test.ts` */
export function findFiles(buildFolder) {
  const folder = join(buildFolder, 'test')
  const found = existsSync(folder) ? readdirSync(folder, { recursive: true }) : []
  return found
    .filter(compiled => compiled.endsWith('.test.js'))
    .sort()
    .map(compiled => {
      const [name, path] = [`test/${compiled.replace(/\.js$/, '.ts')}`, join(folder, compiled)]
      // Prefer the source, since the compiler may drop the first comment.
      const lines = (readIfThere(join(root, name)) ?? readIfThere(path)).match(/(?<=^\/\/ test: ).*/gm) ?? []
      const marks = [...(folderMarks[compiled.split('/')[0]] ?? []), ...lines.flatMap(line => line.split(', '))]
      const unknown = marks.find(mark => !tiers.includes(mark) && !otherMark.test(mark))
      if (unknown !== undefined) throw new SetUpError(`${name} has the unknown mark "${unknown}": use one from CONTRIBUTING.md`)
      return {
        name,
        path,
        tier: marks.findLast(mark => tiers.includes(mark)) ?? 'quick',
        alone: marks.includes('alone'),
        background: marks.includes('background') && !marks.includes('alone'),
        ownProcess: marks.includes('own process'),
        seconds: Number(marks.find(mark => mark.startsWith('seconds '))?.split(' ')[1] ?? fileSecondsDefault)
      }
    })
}
