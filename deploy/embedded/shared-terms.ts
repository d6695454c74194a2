import { createHash } from 'node:crypto'
import { ConfigurationError } from '../configuration/configuration-error.ts'
import { type HostSettings, hostSettingsSchema } from '../configuration/configuration-schema.ts'

const valueNames = [
  'pairBytesMax',
  'durability',
  'hotCacheBytes',
  'keyIndexBytes',
  'storageCompression',
  'storageHighWater',
  'storageDivideBytes',
  'scrubBytesPerSecond',
  'scrubPeriodMs'
] as const
const keyNames = ['storageKeys', 'storageKeysFile', 'storageKeysCommand'] as const

/** The options of `openStore` that belong to the host, so that all of its stores have to agree on them. */
export const sharedSettingNames = [...valueNames, ...keyNames] as const

export interface SharedTerms {
  readonly values: Pick<HostSettings, (typeof valueNames)[number]>
  /** A digest of each option for keys that is set. */
  readonly keys: Readonly<Record<string, string>>
}

/** Picks the options that are not secret. */
export function valuesOf(settings: Readonly<Record<string, unknown>>): SharedTerms['values'] {
  return Object.fromEntries(valueNames.map(name => [name, settings[name]])) as SharedTerms['values']
}

export function termsOf(settings: HostSettings): SharedTerms {
  const digestOf = (text: string): string => createHash('sha256').update(text).digest('base64')
  return {
    values: valuesOf(settings),
    keys: Object.fromEntries(keyNames.filter(name => settings[name] !== '').map(name => [name, digestOf(settings[name])]))
  }
}

export function isEncrypted({ keys }: SharedTerms): boolean {
  return Object.keys(keys).length > 0
}

/** @returns an error that names each option in which a store differs from the running host; undefined if they agree */
export function disagreementOf(
  {
    host: settings,
    isNamed,
    readCacheBytes = 0
  }: { readonly host: HostSettings; readonly isNamed: boolean; readonly readCacheBytes?: number },
  { host, pid, terms }: { readonly host: string; readonly pid: number; readonly terms: SharedTerms },
  hostsCacheBytes = 0
): ConfigurationError | undefined {
  const own = termsOf(settings)
  const differences: [key: string, here: unknown, there: unknown][] = []
  if (isNamed && settings.name !== host) differences.push(['name', settings.name, host])
  if (readCacheBytes !== hostsCacheBytes) differences.push(['readCacheBytes', readCacheBytes, hostsCacheBytes])
  for (const name of valueNames) {
    // A holder of an earlier release lacks the options that were added since.
    const there = terms.values[name] ?? hostSettingsSchema.properties[name].default
    if (own.values[name] !== there) differences.push([name, own.values[name], there])
  }
  for (const name of keyNames) {
    const [here, there] = [own.keys[name], terms.keys[name]]
    if (here !== undefined && !isEncrypted(terms)) differences.push([name, 'set', 'no keys'])
    else if (there !== undefined && !isEncrypted(own)) differences.push([name, 'not set', 'keys'])
    else if (here !== undefined && there !== undefined && here !== there) differences.push([name, 'set', 'another value'])
  }
  const problems = differences.map(([key, here, there]) => ({
    key,
    source: 'openStore',
    text: `${key} is ${String(here)}, but process ${pid} has ${settings.data} open with ${String(there)}: pass the same options, or close all stores on this directory first`
  }))
  return problems.length === 0 ? undefined : new ConfigurationError(problems)
}
