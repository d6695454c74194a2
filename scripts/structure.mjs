import { readdirSync, readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { parseSync, visitorKeys } from 'oxc-parser'
import * as rules from './structure-rules.mjs'

const skippedFolders = new Set(['node_modules', 'build', 'coverage', 'data', 'dist'])
const kebabCase = /^[a-z0-9]+(?:-[a-z0-9]+)*$/
const sourceEnding = /(?:\.test|\.fixture|\.d)?\.(?:ts|tsx|mjs)$/
/** Read from the source, since the linter runs without a build. */
const faultCodes = readFileSync(new URL('../model/fault.ts', import.meta.url), 'utf8').match(/(?<=^ +)[a-z_]+(?=: \d{3}\b)/gm)

/**
 * Checks a tree against `structure-rules.mjs`.
 * @returns {{ errors: Finding[], warnings: Finding[] }} each `{ rule, file, line, message }`
 */
export function checkStructure(root) {
  const files = new Map()
  const errors = []
  const warnings = []
  for (const name of listSources(root, '')) {
    const text = readFileSync(join(root, name), 'utf8')
    const lines = text.trimEnd().split('\n').length
    if (lines > rules.linesWarned) add(warnings, 'length', name, 1, `${lines} lines; does it have a second job?`)
    checkName(name, errors)
    files.set(name, checkFile(name, text, errors))
  }
  for (const [name, edges] of files) {
    for (const edge of edges) {
      checkDirection(name, edge, errors)
      checkRoom(name, edge, errors)
      checkBehaviour(name, edge, files, errors)
    }
  }
  checkCycles(files, errors)
  return { errors, warnings }
}

function listSources(root, folder) {
  const found = []
  for (const entry of readdirSync(join(root, folder), { withFileTypes: true })) {
    const name = folder === '' ? entry.name : `${folder}/${entry.name}`
    if (entry.name.startsWith('.') || skippedFolders.has(entry.name)) continue
    if (entry.isDirectory()) found.push(...listSources(root, name))
    else if (sourceEnding.test(name)) found.push(name)
  }
  return found.sort()
}

/** Checks the code of one file, with oxlint's parser: TypeScript 7 has no stable API. @returns its imports of other files */
function checkFile(name, text, errors) {
  const { program, errors: syntaxErrors } = parseSync(name, text, { sourceType: 'module' })
  const lineOf = node => text.slice(0, node.start).split('\n').length
  const report = (rule, node, message) => add(errors, rule, name, lineOf(node), message)
  for (const { labels, message } of syntaxErrors) report('syntax', labels[0] ?? program, message)
  const nodes = nodesOf(program, [])
  const imports = nodes.filter(node => typeof node.source?.value === 'string')
  checkBarrel(name, program.body, report)
  checkPurity(name, nodes, imports, report)
  checkWords(nodes, report)
  if (name.startsWith('test/')) checkPatterns(nodes, report)
  return imports
    .filter(node => node.source.value.startsWith('.'))
    .map(node => ({
      target: posix.join(posix.dirname(name), node.source.value),
      line: lineOf(node),
      dynamic: !node.type.endsWith('Declaration')
    }))
}

/** Appends a node and all below it. */
function nodesOf(node, nodes) {
  nodes.push(node)
  for (const key of visitorKeys[node.type]) {
    const value = node[key]
    for (const child of Array.isArray(value) ? value : [value]) if (child) nodesOf(child, nodes)
  }
  return nodes
}

function checkName(name, errors) {
  for (const part of name.split('/')) {
    // Tools dictate names such as next.config.mjs.
    const stem = part.replace(sourceEnding, '').replace(/\.config$/, '')
    if (!kebabCase.test(stem)) add(errors, 'name', name, 1, `${part} is not kebab-case`)
    const banned = stem.split('-').find(word => rules.bannedWords.includes(word))
    if (banned !== undefined)
      add(errors, 'name', name, 1, `'${banned}' does not say what ${part} is about: choose a specific name`)
  }
}

/** Finds barrels: files that contain only re-exports. */
function checkBarrel(name, statements, report) {
  if (rules.barrels.includes(name) || !/\.tsx?$/.test(name) || !statements.every(statement => statement.source)) return
  const reexport = statements.find(statement => statement.type.startsWith('Export'))
  if (reexport !== undefined)
    report('barrel', reexport, 'the file only re-exports: remove it, and import from the original files')
}

function checkPurity(name, nodes, imports, report) {
  if (!rules.pureFolders.some(folder => name.startsWith(folder)) || rules.adapters.includes(name)) return
  const refuse = (node, what) => report('purity', node, `${what} is not allowed here: use the context or a port`)
  const declared = new Set(nodes.map(node => node.id?.name))
  for (const node of nodes) {
    const member = node.object?.name === undefined ? '' : `${node.object.name}.${node.property.name}`
    if (rules.impureMembers.test(member)) refuse(node, member)
    const { callee } = node
    const called = ['globalThis', 'crypto'].includes(callee?.object?.name) ? callee.property.name : callee?.name
    if (called === 'Date' && node.arguments.length === 0) refuse(node, 'Date() without a time')
    else if (rules.impureCalls.includes(called) && !declared.has(called)) refuse(node, `${called}()`)
  }
  for (const node of imports) {
    const isType = node.type === 'TSImportType' || (node.importKind ?? node.exportKind) === 'type'
    if (!isType && rules.impureModules.test(node.source.value)) refuse(node, node.source.value)
  }
}

/** Retired words in identifiers. Each identifier is reported once a file. */
function checkWords(nodes, report) {
  const seen = new Set()
  for (const node of nodes) {
    if (!node.type.endsWith('Identifier') || seen.has(node.name)) continue
    seen.add(node.name)
    const words = ` ${node.name.replace(/([a-z0-9])(?=[A-Z])/g, '$1 ').toLowerCase()} `.replaceAll('_', ' _ ')
    for (const [word, instead] of rules.retiredWords) {
      if (words.includes(` ${word} `)) report('word', node, `${node.name}: '${word}' is retired, write ${instead}`)
    }
  }
}

/** To tap's patterns, `[]` fits every list, and a code fits every longer one. So they may only look for a text or a class. */
function checkPatterns(nodes, report) {
  const objects = new Set(nodes.flatMap(({ id, init }) => (id?.name && isObject(init) ? id.name : [])))
  for (const { callee, arguments: [, pattern] = [] } of nodes) {
    if (callee?.object?.name !== 't' || pattern === undefined) continue
    const method = callee.property.name
    const isText = pattern.regex || pattern.value?.length > 0 || pattern.quasis || pattern.callee?.name === 'RegExp'
    if (rules.looseAssertions.includes(method) && (!isText || faultCodes.includes(pattern.value)))
      report('pattern', pattern, `t.${method} accepts too much: use fits of test/patterns.ts`)
    else if (['throws', 'rejects'].includes(method) && (isObject(pattern) || objects.has(pattern.name)))
      report('pattern', pattern, `t.${method} accepts too much: use ${method}With of test/patterns.ts`)
  }
}

/** Whether a node is an object literal, also with `as` or `satisfies`. */
function isObject(node) {
  return node?.type.startsWith('TS') ? isObject(node.expression) : node?.type === 'ObjectExpression'
}

function checkDirection(name, edge, errors) {
  const layer = Object.keys(rules.layers).find(place => name === place || name.startsWith(`${place}/`))
  if (layer === undefined || name === rules.program) return
  const allowed = [`${layer}/`, ...rules.layers[layer]]
  if (allowed.some(place => (place.endsWith('/') ? edge.target.startsWith(place) : edge.target === place))) return
  const may = rules.layers[layer].join(', ')
  add(
    errors,
    'direction',
    name,
    edge.line,
    `${layer === name ? name : `${layer}/`} must not import ${edge.target}${may === '' ? '' : ` (it may: ${may})`}`
  )
}

/** Checks imports between the folders of `actors/`. */
function checkRoom(name, edge, errors) {
  const [, from] = /^actors\/([^/]+)\//.exec(name) ?? []
  const [, to] = /^actors\/([^/]+)\//.exec(edge.target) ?? []
  if (from === undefined || to === undefined || from === to || edge.target.endsWith('-protocol.ts')) return
  const allowed = rules.rooms[from]
  if (allowed === undefined) add(errors, 'room', name, edge.line, `actors/${from}/ has no rules: add it to structure-rules.mjs`)
  else if (!allowed.includes(to))
    add(
      errors,
      'room',
      name,
      edge.line,
      `actors/${from}/ must not import ${edge.target}: import only protocols from actors/${to}/`
    )
}

/** A file with a `-protocol` file next to it is an actor's behaviour. Other actors send it messages, and do not import it. */
function checkBehaviour(name, edge, files, errors) {
  if (!name.startsWith('actors/') || name === 'actors/tree.ts' || !edge.target.startsWith('actors/')) return
  const protocol = edge.target.replace(/\.ts$/, '-protocol.ts')
  if (files.has(protocol))
    add(errors, 'behaviour', name, edge.line, `${edge.target} is another actor's behaviour: import ${protocol}`)
}

/** Searches depth first. Reports each cycle once, at the file whose import closes it. `import()` does not count. */
function checkCycles(files, errors) {
  const state = new Map()
  const path = []
  const visit = name => {
    state.set(name, 'open')
    path.push(name)
    for (const edge of files.get(name)) {
      if (edge.dynamic || !files.has(edge.target)) continue
      if (state.get(edge.target) === 'open') {
        const cycle = [...path.slice(path.indexOf(edge.target)), edge.target]
        add(errors, 'cycle', name, edge.line, `import cycle: ${cycle.join(' → ')}`)
      } else if (!state.has(edge.target)) visit(edge.target)
    }
    path.pop()
    state.set(name, 'done')
  }
  for (const name of files.keys()) if (!state.has(name)) visit(name)
}

function add(list, rule, file, line, message) {
  list.push({ rule, file, line, message })
}
