// Checks the rules for imports and files: node scripts/lint-structure.mjs [FOLDER]
import { resolve } from 'node:path'
import { checkStructure } from './structure.mjs'

const { errors, warnings } = checkStructure(resolve(process.argv[2] ?? '.'))
for (const { rule, file, line, message } of warnings) console.log(`warning ${file}:${line}  ${message}  (${rule})`)
for (const { rule, file, line, message } of errors) console.log(`error   ${file}:${line}  ${message}  (${rule})`)
console.log(`structure: ${errors.length} errors, ${warnings.length} warnings`)
process.exitCode = errors.length > 0 ? 1 : 0
