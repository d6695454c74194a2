import { type Command, InvalidArgumentError, Option } from 'commander'
import { wholeOption } from '../options.ts'
import { CommandFailure, type Terminal } from '../terminal.ts'
import { configurationOf } from './configuration.ts'
import { natsServerFor } from './setup.ts'
import { type HostSettings, hostSettingsSchema, settings } from '../../deploy/configuration/configuration-schema.ts'
import { allows } from '../../deploy/configuration/setting-check.ts'

interface Flags {
  readonly hosts: number
  readonly datacenters: number
  readonly data: string
  readonly basePort: number
  readonly linksPort?: number
  readonly autoscale?: readonly [number, number]
}

const hostsDefault = 3
const hostsMax = 16
const datacentersMax = 4
const basePortDefault = 7070
/** The highest port of a host is base + 850 + its number. */
const basePortMax = 65_535 - 850 - hostsMax * datacentersMax

export const notes = 'Hosts that crash are restarted. With several datacenters, --hosts is the number of hosts in each.'

/** This is what `npm start` runs. */
export function define(command: Command, terminal: Terminal): void {
  command
    .description(
      'Run a local cluster, as npm start does, until you press Ctrl-C. Its data is kept for the next start. If CARILLON_DEV_TOKEN is set, clients must send that token.'
    )
    .addOption(wholeOption('--hosts <N>', 'number of hosts', 1, hostsMax).default(hostsDefault))
    .addOption(
      wholeOption(
        '--datacenters <N>',
        'number of datacenters, each with --hosts hosts and its own ring',
        1,
        datacentersMax
      ).default(1)
    )
    .option('--data <DIR>', 'data directory, with a subdirectory host-n for each host', './data/dev')
    .addOption(
      wholeOption(
        '--base-port <PORT>',
        'host n uses PORT + n for HTTP, PORT + 350 + n for NATS, PORT + 550 + n for routes, PORT + 750 + n for monitoring, and PORT + 850 + n for its gateway',
        1,
        basePortMax
      ).default(basePortDefault)
    )
    .addOption(
      wholeOption(
        '--links-port <PORT>',
        'the data thread of host n accepts NATS clients on PORT + n - 1 (default: the links.port setting, or any free ports)',
        1,
        65_535 - 64 - hostsMax * datacentersMax
      )
    )
    .addOption(
      new Option('--autoscale <MIN..MAX>', 'add and remove hosts as traffic changes; --hosts is the initial number').argParser(
        rangeOf
      )
    )
    .action(async ({ hosts, datacenters, data, basePort, linksPort: given, autoscale }: Flags) => {
      const token = devToken(process.env)
      const { runDev } = await import('../../deploy/dev.ts')
      if (autoscale !== undefined && datacenters > 1)
        throw new CommandFailure('--autoscale supports a single datacenter: remove --datacenters')
      const range = autoscale === undefined ? undefined : { min: autoscale[0], max: autoscale[1] }
      const first = Math.max(hosts, range?.min ?? 0)
      const configured = configuredSettings()
      if (configured?.natsServer === '' && configured.busServers.length === 0) await natsServerFor(terminal, 'never')
      const linksPort = given ?? configured?.linksPort ?? 0
      await runDev({ hosts: first, datacenters, data, basePort, linksPort, token, autoscale: range }).catch(error => {
        throw new CommandFailure(`the local cluster could not start: ${error instanceof Error ? error.message : String(error)}`)
      })
    })
}

/** What the environment and the configuration file give the hosts. Undefined if that is not valid, which the hosts report. */
function configuredSettings(): HostSettings | undefined {
  try {
    return configurationOf({}).settings
  } catch {
    return undefined
  }
}

function rangeOf(text: string): readonly [number, number] {
  const [, min, max] = (/^([0-9]{1,2})\.\.([0-9]{1,2})$/.exec(text) ?? []).map(Number)
  if (min === undefined || max === undefined || min < 1 || max < min || max > hostsMax)
    throw new InvalidArgumentError(`Expected MIN..MAX, each from 1 to ${hostsMax}, such as 3..6.`)
  return [min, max]
}

/** The hosts use it as their `token`. An invalid one is refused here, so that the error names the variable that was set. */
function devToken(environment: Readonly<Record<string, string | undefined>>): string {
  const token = environment['CARILLON_DEV_TOKEN'] ?? ''
  const setting = settings.find(each => each.name === 'token')
  if (!allows(hostSettingsSchema.properties.token, token)) {
    throw new CommandFailure(
      `CARILLON_DEV_TOKEN is not a valid token: expected ${setting?.allowed}, or unset it to run without a token`
    )
  }
  return token
}
