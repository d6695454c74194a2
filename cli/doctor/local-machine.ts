import { hostname, networkInterfaces } from 'node:os'
import { dirname, resolve } from 'node:path'
import { existsSync } from 'node:fs'
import { findNatsServer } from '../../bus/server/nats-binary.ts'
import { isAloneIn, renamingOf } from '../../deploy/disk/cluster-file.ts'
import type { Configuration } from '../../deploy/configuration/configuration.ts'
import { ConfigurationError } from '../../deploy/configuration/configuration-error.ts'
import { defaultConfigurationPath } from '../../deploy/configuration/configuration-file.ts'
import { settings } from '../../deploy/configuration/configuration-schema.ts'
import { addressBytesOf, dataThreadsOf, takenPorts } from '../../deploy/disk/host-room.ts'
import { machineFacts } from '../../deploy/machine/machine-facts.ts'
import { identityIn, otherHostOf } from '../../storage/directory/host-identity.ts'
import { configurationOf } from '../commands/configuration.ts'
import type { LocalFacts } from './local-findings.ts'

/** Whether any of these URLs points to this machine. */
export function isHere(urls: readonly string[]): boolean {
  const own = new Set([
    'localhost',
    hostname(),
    ...Object.values(networkInterfaces()).flatMap(each => (each ?? []).map(({ address }) => address))
  ])
  return urls.some(url => URL.canParse(url) && own.has(new URL(url).hostname.replace(/^\[|\]$/g, '')))
}

/** What a host would find here with the configuration of this directory and environment. Starts and changes nothing. */
export async function localFacts(config: string | undefined): Promise<LocalFacts> {
  const read = configurationFrom(config)
  const host = read instanceof ConfigurationError ? undefined : read.settings
  const nats = host === undefined || host.busServers.length > 0 ? {} : await natsServerFacts(host.natsServer)
  return {
    ...(read instanceof ConfigurationError ? {} : dataFacts(read)),
    machine: { ...machineFacts(nearestExistingDirectory(host?.data ?? '.')), nats_server_version: nats.version },
    addressBytesNeeded: addressBytesOf(dataThreadsOf(host ?? { threads: 0 })),
    ports: host === undefined ? [] : await takenPorts(host, name => settings.find(each => each.name === name)!.flag),
    natsServer: nats.problem,
    configuration: read instanceof ConfigurationError ? read.message.replaceAll('.\n', '; ').replace(/\.$/, '') : undefined
  }
}

function dataFacts(configuration: Configuration): Pick<LocalFacts, 'data' | 'joinsAlone'> {
  const host = configuration.settings
  try {
    const identity = identityIn(host.data)
    const seeds = [...host.join, ...host.gatewayJoin]
    return {
      data: identity === undefined ? renamingOf(configuration) : otherHostOf(host.data, identity, host),
      joinsAlone: seeds.length > 0 && isAloneIn(host.data) ? seeds.join(', ') : undefined
    }
  } catch (error) {
    // The directory may be closed to this user, which says nothing about a host that runs as another.
    const { code } = ((error as Error).cause ?? error) as NodeJS.ErrnoException
    return code === 'EACCES' ? {} : { data: (error as Error).message }
  }
}

function configurationFrom(config: string | undefined): Configuration | ConfigurationError {
  const { CARILLON_TLS_CA: _, ...withoutAuthority } = process.env
  // Commands need the authority without a certificate, which a host would refuse.
  const isForCommands =
    config === undefined &&
    !existsSync(defaultConfigurationPath) &&
    !['CARILLON_CONFIG', 'CARILLON_TLS_CERT', 'CARILLON_TLS_KEY'].some(name => process.env[name])
  try {
    return configurationOf(config === undefined ? {} : { config }, isForCommands ? withoutAuthority : process.env)
  } catch (error) {
    if (error instanceof ConfigurationError) return error
    throw error
  }
}

async function natsServerFacts(given: string): Promise<{ readonly version?: string; readonly problem?: string }> {
  try {
    return await findNatsServer(given === '' ? process.env['CARILLON_NATS_SERVER'] : given, process.env['PATH'])
  } catch (error) {
    const { message, problem = message } = error as Error & { readonly problem?: string }
    return { problem }
  }
}

/** The directory, or its nearest parent that exists. */
function nearestExistingDirectory(directory: string): string {
  let path = resolve(directory)
  while (!existsSync(path) && dirname(path) !== path) path = dirname(path)
  return path
}
