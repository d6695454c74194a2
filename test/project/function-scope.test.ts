import { EOL } from 'node:os'
import { join, sep } from 'node:path'
import { pathToFileURL } from 'node:url'
import t from 'tap'
import { loadScript, writeTree } from './checkout.ts'

const { inFunctionScope } = await loadScript<{ inFunctionScope: (text: string) => string }>('function-scope.mjs')

const end = '//# sourceMappingURL=none.map\n'
const bundles = {
  'shared.mjs': `\nvar loads = [];\nfunction twice(n) {\n  return 2 * n;\n}\n\nexport {\n  loads,\n  twice\n};\n${end}`,
  'effect.mjs': `\nimport {\n  loads\n} from "./shared.mjs";\nloads.push("effect");\n${end}`,
  'main.mjs': `import { sep } from "node:path";
import {
  loads,
  twice as doubled
} from "./shared.mjs";
import "./effect.mjs";
var text = "é😀" + sep;
import os from "node:os";
loads.push("main");
var result = [doubled(21), text, os.EOL];
export {
  loads,
  result as default
};
${end}`
}

t.test('bundles in functions: each kind of import and export → the same values, in the same order', async t => {
  const folder = t.testdir()
  const wrapped = Object.entries(bundles).map(([name, text]) => [name, inFunctionScope(text)] as const)
  writeTree(join(folder, 'plain'), bundles)
  writeTree(join(folder, 'wrapped'), Object.fromEntries(wrapped))
  const load = async (kind: string): Promise<object> => ({
    ...(await import(pathToFileURL(join(folder, kind, 'main.mjs')).href))
  })
  const plain = await load('plain')
  t.strictSame(plain, { loads: ['effect', 'main'], default: [42, `é😀${sep}`, EOL] })
  t.strictSame(await load('wrapped'), plain)
})

t.test('bundles in functions: code keeps its line, and the link to the source map stays last', async t => {
  const text = bundles['main.mjs']
  const wrapped = inFunctionScope(text)
  const codeLines = (each: string): [number, string][] =>
    [...each.split('\n').entries()].filter(([, line]) => /^(?:var|loads)/.test(line))
  t.strictSame(codeLines(wrapped), codeLines(text))
  t.ok(wrapped.endsWith(end))
})
