import type { Command } from 'commander'
import { tableOf } from '../text/table.ts'
import { CommandFailure, type Terminal } from '../terminal.ts'
import { addHostOptions, configurationOf, type HostFlags } from './configuration.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'
import { ConfigurationError, type ConfigurationProblem } from '../../deploy/configuration/configuration-error.ts'
import { printedSettings, shownValue } from '../../deploy/configuration/configuration-print.ts'
import type { Configuration } from '../../deploy/configuration/configuration.ts'
import { settingWarnings } from '../../deploy/configuration/setting-warnings.ts'
import { withSecrets } from '../../deploy/security/host-secrets.ts'
import { checkBusTls } from '../../deploy/nats/bus-tls.ts'
import { hostTlsOf } from '../../deploy/security/host-tls.ts'

interface Flags {
  readonly json?: boolean
}

export const notes = {
  print: '--json prints {settings: [{key, value, source}]}.',
  check:
    '--json prints {ok, problems: [{key, source, text}], ignored_variables}. If the configuration is valid, file is the path of the file that was read, or null. If a value seems to be in the wrong unit, the output also has warnings: [{key, value, text}].'
}

/** `config print` and `config check`. */
export function define(command: Command, terminal: Terminal): void {
  command.description(
    'Print or check the configuration of a host. Flags override CARILLON_* variables, which override carillon.yaml. See docs/configuration.md.'
  )
  const print = command
    .command('print')
    .summary('print every setting and its source')
    .description('Print every setting and its source. Secrets are masked.')
  addHostOptions(print.option('--json', 'print the output as JSON')).action(async ({ json, ...flags }: Flags & HostFlags) => {
    const printed = printedSettings(configurationOf(flags))
    const rows = printed.map(({ key, value, source }) => [key, shownValue(value), source])
    await terminal.output.write(
      json === true
        ? `${JSON.stringify({ settings: printed })}\n`
        : await tableOf(terminal.output, ['KEY', 'VALUE', 'SOURCE'], rows)
    )
  })
  const check = command
    .command('check')
    .summary('check whether a host accepts the configuration')
    .description(
      'Check whether a host accepts the configuration, and list each problem. The exit status is 0 if there are no problems, and 1 otherwise.'
    )
  addHostOptions(check.option('--json', 'print the output as JSON')).action(async ({ json, ...flags }: Flags & HostFlags) => {
    const found = checked(flags)
    const warnings = found instanceof ConfigurationError ? [] : settingWarnings(found.settings)
    if (json === true) {
      const problems = found instanceof ConfigurationError ? found.problems : []
      const ignored = found instanceof ConfigurationError ? [] : found.ignoredVariables
      const file = found instanceof ConfigurationError ? undefined : (found.file ?? null)
      const report = {
        ok: problems.length === 0,
        problems,
        ignored_variables: ignored,
        file,
        ...(warnings.length > 0 && { warnings })
      }
      await terminal.output.write(`${JSON.stringify(report)}\n`)
    }
    if (found instanceof ConfigurationError) throw new CommandFailure(found.message)
    if (json === true) return
    const ignored =
      found.ignoredVariables.length === 0 ? '' : `; ignored variables that are not settings: ${found.ignoredVariables.join(', ')}`
    await terminal.output.write(`the configuration of host ${found.settings.name} is valid${ignored}\n${whatWasRead(found)}\n`)
    for (const { text } of warnings) await terminal.errors.write(`warning: ${text}\n`)
  })
}

/** An operator's shell lacks the variables of a service, so the check may have read less than the host does. */
function whatWasRead({ file }: Configuration): string {
  if (file !== undefined) return `checked ${file}, together with this command’s environment variables and flags`
  return 'no file was read, only defaults, variables and flags: to check a file, run this in the folder that contains carillon.yaml, or add --config FILE'
}

function checked(flags: HostFlags): Configuration | ConfigurationError {
  try {
    const configuration = configurationOf(flags)
    const problem = fileProblem(configuration)
    return problem === undefined ? configuration : new ConfigurationError([problem])
  } catch (error) {
    if (error instanceof ConfigurationError) return error
    throw error
  }
}

/** Problems that only show in the files themselves: secrets and certificates. */
function fileProblem({ settings }: Configuration): ConfigurationProblem | undefined {
  try {
    hostTlsOf(withSecrets(settings), systemClock.wallMs())
    checkBusTls(settings)
    return undefined
  } catch (error) {
    const { message, key = '' } = error as Error & { readonly key?: string }
    return { key, source: key, text: `${message}.` }
  }
}
