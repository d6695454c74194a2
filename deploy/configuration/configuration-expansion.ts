import { existsSync } from 'node:fs'
import { homedir } from 'node:os'
import { resolve } from 'node:path'
import type { Setting, SettingName } from './configuration-schema.ts'
import { pathSettings } from './configuration-security.ts'

/** A value cannot be expanded. The message continues a sentence that begins with the setting, and never quotes a secret. */
export class Unexpanded extends Error {}

export interface Surroundings {
  readonly workingDirectory: string
  readonly environment?: Readonly<Record<string, string | undefined>>
}

const paths: readonly SettingName[] = ['data', 'natsServer', 'storageKeysFile', ...pathSettings]
/** `$${`, `${NAME}`, `${NAME:-DEFAULT}`, or any other `${`. */
const reference = /\$\$\{|\$\{(?:([A-Za-z_]\w{0,127})(?::-([^${}]*))?\})?/g
/** A variable or command that a shell, systemd or Kubernetes was meant to replace. */
const leftOver = /^\$(?:[A-Z_][A-Z0-9_]*|\{\w+\}|\([^)]+\))(?:\/|$)/

/**
 * Replaces `${NAME}` in a value of the file, and `~` at the start of any path.
 * @throws {Unexpanded}
 */
export function expanded(
  setting: Setting,
  text: string,
  isInFile: boolean,
  { workingDirectory, environment = {} }: Surroundings
): string {
  // Its shell does this, and the result may be a secret.
  if (setting.name === 'storageKeysCommand') return text
  const isPath = paths.includes(setting.name)
  // Earlier releases took these characters literally, so a host may have its data there.
  if (isPath && /[~$]/.test(text) && existsSync(resolve(workingDirectory, text))) return text
  if ((isPath || setting.isSecret) && leftOver.test(text) && !(isInFile && text.startsWith('${')))
    throw new Unexpanded(
      `looks like a variable or command that was not replaced: ${isInFile ? 'write ${NAME}' : 'give the value itself'}`
    )
  const filled = isInFile ? withVariables(text, environment) : text
  if (!isPath || !filled.startsWith('~')) return filled
  if (/^~(?:\/|$)/.test(filled)) return (environment['HOME'] || homedir()) + filled.slice(1)
  throw new Unexpanded('begins with ~, but not with ~/: write the whole path')
}

/** An empty variable is refused, too: an empty token would open the cluster to everyone. */
function withVariables(text: string, environment: Readonly<Record<string, string | undefined>>): string {
  return text.replaceAll(reference, (found, name: string | undefined, fallback: string | undefined) => {
    if (found === '$${') return '${'
    if (name === undefined)
      throw new Unexpanded('has a ${ that begins neither ${NAME} nor ${NAME:-DEFAULT}: write $${ for these characters')
    const value = (Object.hasOwn(environment, name) && environment[name]) || fallback
    if (value === undefined) throw new Unexpanded(`uses the variable ${name}, which is not set, or empty: set it`)
    return value
  })
}
