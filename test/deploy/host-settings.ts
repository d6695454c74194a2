import type { HostSettings } from '../../deploy/configuration/configuration-schema.ts'
import { readConfiguration } from '../../deploy/configuration/configuration.ts'

/** The settings of a host named `a`: the defaults, changed by those given. */
export function hostOf(given: Partial<HostSettings>): HostSettings {
  return readConfiguration({ hostname: 'a', workingDirectory: '/', given }).settings
}
