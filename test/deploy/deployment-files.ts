import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { Ajv } from 'ajv'
import type { Test } from 'tap'
import { leafCommands } from '../../cli/command-document.ts'
import { wholeProgram } from '../../cli/command-line.ts'
import { allCommands } from '../../cli/commands.ts'
import type { Terminal } from '../../cli/terminal.ts'
import { readConfiguration } from '../../deploy/configuration/configuration.ts'
import type { HostSettings } from '../../deploy/configuration/configuration-schema.ts'
import { root } from '../project/checkout.ts'

/** The content of any YAML file. */
export type Tree = Record<string, any>

export const folder = join(root, 'deploy')
export const read = (name: string): string => readFileSync(join(folder, name), 'utf8')
export const ajv = new Ajv({ allErrors: true, strict: false })

export function checked(t: Test, schema: object, value: unknown, what: string): void {
  const isValid = ajv.validate(schema, value)
  t.ok(isValid, `${what}: ${isValid ? 'valid' : ajv.errorsText(ajv.errors)}`)
}

/** Reads a host's settings from its environment. @throws {Error} if a variable is not a setting, or its value is invalid */
export function settingsOf(environment: Readonly<Record<string, string>>, file?: string): HostSettings {
  const given = Object.fromEntries(Object.entries(environment).filter(([name]) => name !== 'CARILLON_CONFIG'))
  const { settings: host, ignoredVariables } = readConfiguration({
    hostname: 'machine',
    workingDirectory: '/',
    environment: given,
    file: file === undefined ? undefined : { path: 'carillon.yaml', text: file }
  })
  if (ignoredVariables.length > 0) throw new Error(`${ignoredVariables.join()} is not a setting`)
  return host
}

/** Parses a command line without running it. @returns the command's name @throws {Error} the line is not valid */
export async function checkCommand(words: readonly string[]): Promise<string> {
  const program = await wholeProgram(allCommands, {} as Terminal)
  let called = ''
  for (const [name, command] of leafCommands(program)) command.exitOverride().action(() => void (called = name))
  await program.parseAsync([...words], { from: 'user' })
  return called
}
