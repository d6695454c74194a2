// V8 takes each function and variable at the top of a module for one that may change, and so looks it up and checks it at every
// use. Inside a function it sees that they never do, and compiles them into the code that uses them.

// The linter's parser is native, and does not install on all versions of Node that can build the package.
import { parse } from 'acorn'

/**
 * Moves the code of a bundle into a function, which gets the imports as variables and returns the exports. Exports are
 * therefore read only once, which is why the linter refuses `export let`. All code stays at its line and column, so the
 * source map still holds.
 * @param text as esbuild writes it: imports and exports have lines of their own, and the first line has no other code
 */
export function inFunctionScope(text) {
  const { body } = parse(text, { ecmaVersion: 'latest', sourceType: 'module' })
  const [head, locals, exported] = [[], [], []]
  let [code, end] = ['', 0]
  for (const node of body.filter(({ type }) => /^(?:Import|Export)/.test(type))) {
    const statement = text.slice(node.start, node.end)
    code += text.slice(end, node.start) + statement.replaceAll(/[^\n]/g, '')
    end = node.end
    if (node.type === 'ExportNamedDeclaration') exported.push(...node.specifiers)
    else if (node.type === 'ExportAllDeclaration' || node.specifiers.length === 0) head.push(statement)
    // Programs may patch what a package or Node exports.
    else if (!node.source.value.startsWith('.')) head.push(statement)
    else {
      const from = `imported$${head.length}`
      head.push(`import * as ${from} from ${node.source.raw};`)
      locals.push(...node.specifiers.map(({ imported, local }) => `var ${local.name} = ${from}.${imported.name};`))
    }
  }
  code += text.slice(end)
  const [values, names] = [exported.map(({ local }) => local.name), exported.map((_, at) => `exported$${at}`)]
  const start = `${head.join(' ').replaceAll('\n', '')} const [${names}] = (function () { ${locals.join(' ')}`
  const exports = exported.map((each, at) => `${names[at]} as ${each.exported.name}`)
  const map = code.lastIndexOf('//# sourceMappingURL=')
  return `${start}${code.slice(0, map)}return [${values}] })();\nexport { ${exports} };\n${code.slice(map)}`
}
