import { hostname } from 'node:os'
import type { Command } from 'commander'
import { readConfigurationFile } from '../../deploy/configuration/configuration-file.ts'
import { hostSettingsSchema, settings, type SettingName } from '../../deploy/configuration/configuration-schema.ts'
import { readConfiguration, type Configuration } from '../../deploy/configuration/configuration.ts'

/** Parsed values of the options below. */
export type HostFlags = Readonly<Partial<Record<SettingName | 'config', string>>>

/** Adds `--config` and one flag for each setting of a host. */
export function addHostOptions(command: Command): Command {
  command.option('--config <FILE>', 'configuration file (default: carillon.yaml if it exists; or CARILLON_CONFIG)')
  for (const { flag, name, description, defaultText } of settings) {
    const text = plainText(description)
    const option = command.createOption(`${flag} <VALUE>`, defaultText === '' ? text : `${text} (default: ${defaultText})`)
    option.attributeName = () => name
    // Only for the help and for shells: the configuration reports wrong values of all sources together.
    const { enum: choices } = hostSettingsSchema.properties[name] as { readonly enum?: readonly string[] }
    if (choices !== undefined) option.argChoices = [...choices]
    command.addOption(option)
  }
  return command
}

/** Descriptions are written in Markdown for the manual. In a terminal, a link becomes its title and its page. */
function plainText(markdown: string): string {
  return markdown.replaceAll('`', '').replaceAll(/\[([^\]]+)\]\(([\w-]+\.md)[^)]*\)/g, '"$1" in docs/$2')
}

/** The configuration of a host that is started in this process with these flags. @throws {ConfigurationError} */
export function configurationOf(
  flags: HostFlags,
  environment: Readonly<Record<string, string | undefined>> = process.env
): Configuration {
  const { config, ...rest } = flags
  const path = config ?? (environment['CARILLON_CONFIG'] === '' ? undefined : environment['CARILLON_CONFIG'])
  return readConfiguration({
    hostname: hostname(),
    workingDirectory: process.cwd(),
    file: readConfigurationFile(path),
    environment,
    flags: rest
  })
}
