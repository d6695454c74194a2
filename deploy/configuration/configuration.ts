import { existsSync, readFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { resolve } from 'node:path'
import { ConfigurationError, type ConfigurationProblem } from './configuration-error.ts'
import { flattenedFile, type ConfigurationFile } from './configuration-file.ts'
import {
  hostSettingsSchema,
  settings,
  textOf,
  type HostSettings,
  type Setting,
  type SettingName
} from './configuration-schema.ts'
import { pathSettings, securityProblems } from './configuration-security.ts'
import { allows } from './setting-check.ts'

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
function expanded(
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
      `looks like a variable or command that was not expanded: ${isInFile ? 'write ${NAME}' : 'give the value itself'}`
    )
  const filled = isInFile ? withVariables(text, environment) : text
  if (!isPath || !filled.startsWith('~')) return filled
  if (/^~(?:\/|$)/.test(filled)) return (environment['HOME'] || homedir()) + filled.slice(1)
  throw new Unexpanded('begins with ~, but not with ~/: write the full path')
}

/** An empty variable is refused, too: an empty token would open the cluster to everyone. */
function withVariables(text: string, environment: Readonly<Record<string, string | undefined>>): string {
  return text.replaceAll(reference, (found, name: string | undefined, fallback: string | undefined) => {
    if (found === '$${') return '${'
    if (name === undefined)
      throw new Unexpanded('contains a ${ that is not part of ${NAME} or ${NAME:-DEFAULT}: write $${ for a literal ${')
    const value = (Object.hasOwn(environment, name) && environment[name]) || fallback
    if (value === undefined) throw new Unexpanded(`uses the variable ${name}, which is unset or empty: set it`)
    return value
  })
}

export type { HostSettings } from './configuration-schema.ts'

/** Where a value may come from, in ascending order of precedence. */
export interface ConfigurationSources {
  /** Host name of the machine, for computed defaults. */
  readonly hostname: string
  readonly workingDirectory: string
  readonly file?: ConfigurationFile | undefined
  /** Only `CARILLON_*` variables are read, `HOME`, those that the file uses, and those that settings name as their `standard`. */
  readonly environment?: Readonly<Record<string, string | undefined>>
  /** Flag texts by setting, e.g. `{ httpPort: '7071' }`. */
  readonly flags?: Readonly<Partial<Record<SettingName, string>>>
  /** Values that a program passes, e.g. to `startHost`; they override all others. */
  readonly given?: Readonly<Partial<Record<SettingName, unknown>>>
}

export interface Configuration {
  readonly settings: HostSettings
  /** Absolute path of the file that was read, if any. */
  readonly file: string | undefined
  /** `default`, the file's path, the variable's or the flag's name, or `given`. */
  readonly sources: Readonly<Record<SettingName, string>>
  /**
   * `CARILLON_*` variables that match no setting, not even roughly. They are ignored: Kubernetes sets some for a service named
   * carillon.
   */
  readonly ignoredVariables: readonly string[]
}

/** Variables with the `CARILLON_` prefix that are read elsewhere. */
const otherVariables: readonly string[] = [
  'CARILLON_CONFIG',
  'CARILLON_DEV_TOKEN',
  'CARILLON_SERVERS',
  'CARILLON_CREDS',
  'CARILLON_NKEY',
  'CARILLON_INBOX_PREFIX',
  'CARILLON_INVALID_SETTINGS_STATUS',
  'CARILLON_SUPERVISOR_PID'
]

/** Values by name and the source of each, before they are checked. */
interface Gathered {
  readonly values: Partial<Record<SettingName, unknown>>
  readonly sources: Partial<Record<SettingName, string>>
  readonly problems: ConfigurationProblem[]
  readonly ignoredVariables: string[]
  /** Settings whose problem is already reported. */
  readonly unexpanded: SettingName[]
}

/**
 * Merge and check the settings of a host from all their sources.
 * @throws {ConfigurationError} with every problem, not just the first
 */
export function readConfiguration(from: ConfigurationSources): Configuration {
  const gathered: Gathered = { values: {}, sources: {}, problems: [], ignoredVariables: [], unexpanded: [] }
  gatherDefaults(gathered, from.hostname)
  gatherStandards(gathered, from.environment ?? {})
  if (from.file !== undefined) gatherFile(gathered, from.file)
  gatherEnvironment(gathered, from.environment ?? {}, from.file?.text ?? '')
  for (const setting of settings) {
    const text = from.flags?.[setting.name]
    if (text !== undefined) take(gathered, setting, valueOf(setting, text), setting.flag)
  }
  gatherGiven(gathered, from.given ?? {})
  expandAll(gathered, from)
  chooseTraceReceiver(gathered)
  chooseAutoscaleTarget(gathered)
  if (gathered.sources.name === 'default') takeStoredName(gathered, from.workingDirectory)
  const { name } = gathered.values
  // A name that is not a string is reported by `problemsOf`.
  gathered.values.data ??= `data/${typeof name === 'string' ? name : 'host'}`
  gathered.problems.push(...problemsOf(gathered))
  if (gathered.problems.length > 0) throw new ConfigurationError(gathered.problems)

  const checked = gathered.values as { -readonly [P in keyof HostSettings]: HostSettings[P] }
  for (const name of ['data', ...pathSettings] as const) {
    if (checked[name] !== '') checked[name] = resolve(from.workingDirectory, checked[name])
  }
  checked.join = Object.freeze([...checked.join])
  checked.gatewayJoin = Object.freeze([...checked.gatewayJoin])
  checked.busServers = Object.freeze([...checked.busServers])
  return Object.freeze({
    settings: Object.freeze(checked),
    file: from.file && resolve(from.workingDirectory, from.file.path),
    sources: Object.freeze(gathered.sources as Record<SettingName, string>),
    ignoredVariables: gathered.ignoredVariables
  })
}

function gatherDefaults(gathered: Gathered, hostname: string): void {
  for (const setting of settings) {
    gathered.sources[setting.name] = 'default'
    if (setting.default !== undefined) gathered.values[setting.name] = setting.default
  }
  const name = hostname.replaceAll(/[^A-Za-z0-9_-]+/g, '-').slice(0, 64)
  gathered.values.name = ['', 'client', 'all'].includes(name) ? 'carillon' : name
}

/** File in which `openStore` leaves the name of its host, so that the directory works under any hostname. */
export const nameFile = 'host-name'

function takeStoredName({ values }: Gathered, workingDirectory: string): void {
  if (typeof values.data !== 'string') return
  try {
    values.name = readFileSync(resolve(workingDirectory, values.data, nameFile), 'utf8').trim()
  } catch {
    // The directory is new, or not one of `openStore`. If it cannot be read, the start says so.
  }
}

/** Reads the variables of other standards. They may be meant for other programs, so an invalid value is ignored. */
function gatherStandards(gathered: Gathered, environment: Readonly<Record<string, string | undefined>>): void {
  for (const setting of settings) {
    const schema = hostSettingsSchema.properties[setting.name]
    const variable = setting.standard.find(name => (environment[name] ?? '') !== '' && allows(schema, environment[name]))
    if (variable !== undefined) take(gathered, setting, environment[variable], variable)
  }
}

/** Two settings can name the receiver of traces. Our own sources win over OpenTelemetry's variables; among those, the URL wins. */
function chooseTraceReceiver({ values, sources }: Gathered): void {
  const isStandard = (name: SettingName): boolean => sources[name]!.startsWith('OTEL_')
  const isOwn = (name: SettingName): boolean => sources[name] !== 'default' && !isStandard(name)
  const unused = isOwn('tracesEndpoint') || values.tracesUrl === '' ? 'tracesUrl' : 'tracesEndpoint'
  if (!isStandard(unused)) return
  values[unused] = ''
  sources[unused] = 'default'
}

/** A target for the CPU replaces the default target, so that a configuration of 0.5.0 keeps its meaning. */
function chooseAutoscaleTarget({ values, sources }: Gathered): void {
  if (sources.autoscaleCpu !== 'default' && sources.autoscaleUtilization === 'default') values.autoscaleUtilization = 0
}

function gatherFile(gathered: Gathered, file: ConfigurationFile): void {
  const { path } = file
  const refuse = (key: string, what: string): void => void gathered.problems.push(problem(key, path, what))
  for (const [key, value] of flattenedFile(file)) {
    const setting = settings.find(each => each.key === key || each.name === key)
    const inside = settings.find(each => each.key.startsWith(`${key}.`))?.key.slice(key.length + 1)
    if (inside !== undefined && value === null)
      refuse(key, `is an empty section: indent its settings below it, such as ${inside}, or remove it`)
    else if (setting === undefined && inside !== undefined)
      refuse(key, `is a section, not a setting: indent its settings below it, such as ${inside}`)
    else if (setting === undefined)
      gathered.problems.push(
        unknown(
          key,
          path,
          settings.map(each => each.key)
        )
      )
    else if (gathered.sources[setting.name] === path && textOf(gathered.values[setting.name]) !== textOf(value))
      refuse(setting.key, 'is set twice, to different values: remove one')
    else take(gathered, setting, value, path)
  }
}

/** Only values that apply are expanded, so a flag can stand in for a variable that is not set. */
function expandAll(gathered: Gathered, from: ConfigurationSources): void {
  for (const setting of settings) {
    const [value, source] = [gathered.values[setting.name], gathered.sources[setting.name]!]
    if (source === 'default') continue
    const expand = (each: unknown) =>
      typeof each === 'string' ? expanded(setting, each, source === from.file?.path, from) : each
    try {
      const result = Array.isArray(value) ? value.map(expand) : expand(value)
      // As in the environment, the text of a variable may be a number or a list.
      if (result !== value) take(gathered, setting, typeof result === 'string' ? valueOf(setting, result) : result, source)
    } catch (error) {
      if (!(error instanceof Unexpanded)) throw error
      gathered.problems.push(problem(spelling(setting, source), source, error.message))
      gathered.unexpanded.push(setting.name)
    }
  }
}

function gatherEnvironment(
  gathered: Gathered,
  environment: Readonly<Record<string, string | undefined>>,
  fileText: string
): void {
  const variables = [...settings.map(setting => setting.variable), ...otherVariables]
  for (const [variable, text] of Object.entries(environment)) {
    if (text === undefined || !variable.startsWith('CARILLON_') || otherVariables.includes(variable)) continue
    const setting = settings.find(each => each.variable === variable)
    if (setting !== undefined) take(gathered, setting, valueOf(setting, text), variable)
    else if (fileText.includes(`\${${variable}}`) || fileText.includes(`\${${variable}:-`)) continue
    else if (nearestName(variable, variables, 2) === undefined) gathered.ignoredVariables.push(variable)
    else gathered.problems.push(unknown(variable, 'environment', variables))
  }
}

function gatherGiven(gathered: Gathered, given: Readonly<Record<string, unknown>>): void {
  for (const [name, value] of Object.entries(given)) {
    if (value === undefined) continue
    const setting = settings.find(each => each.name === name)
    if (setting === undefined)
      gathered.problems.push(
        unknown(
          name,
          'given',
          settings.map(each => each.name)
        )
      )
    else take(gathered, setting, value, 'given')
  }
}

function take(gathered: Gathered, setting: Setting, value: unknown, source: string): void {
  gathered.values[setting.name] = setting.name === 'join' ? withoutScheme(value) : value
  gathered.sources[setting.name] = source
}

/** NATS writes a seed as `nats-route://HOST:PORT` or `tls://HOST:PORT`. The scheme is dropped, because `tls.*` decides on TLS. */
function withoutScheme(value: unknown): unknown {
  return Array.isArray(value)
    ? value.map(each => (typeof each === 'string' ? each.replace(/^(?:nats-route|tls):\/\//, '') : each))
    : value
}

/** Convert the text of a variable or flag to its setting's type. Invalid text stays text, so that the schema refuses it. */
function valueOf(setting: Setting, text: string): unknown {
  if (setting.type === 'array') {
    return text
      .split(',')
      .map(part => part.trim())
      .filter(part => part !== '')
  }
  if (setting.type === 'string') return text
  if (setting.type === 'boolean') return /^(true|false)$/.test(text.trim()) ? text.trim() === 'true' : text
  return /^-?[0-9]+(\.[0-9]+)?$/.test(text.trim()) ? Number(text) : text
}

function problemsOf({ values, sources, unexpanded }: Gathered): ConfigurationProblem[] {
  const problems = settings
    .filter(({ name }) => !unexpanded.includes(name) && !allows(hostSettingsSchema.properties[name], values[name]))
    .map(
      setting =>
        mistyped(setting, values[setting.name], sources[setting.name]!) ??
        refused(setting, values[setting.name], sources[setting.name]!)
    )
  if (problems.length + unexpanded.length > 0) return problems

  const checked = values as HostSettings
  const refuse = (name: SettingName, why?: string): void => {
    const setting = settings.find(each => each.name === name)!
    problems.push(refused(setting, checked[name], sources[name]!, why))
  }
  if (2 ** Math.round(Math.log2(checked.partitions)) !== checked.partitions) refuse('partitions')
  for (const name of ['readQuorum', 'writeQuorum'] as const) {
    if (checked[name] > checked.replicas)
      refuse(name, `a whole number from 1 to \`replicas\` (${checked.replicas}), or 0 for a quorum`)
  }
  const seeds = checked.busServers.length > 0 ? checked.join.filter(seed => seed !== 'bus') : checked.join
  if (seeds.some(seed => !isPort(seed.slice(seed.lastIndexOf(':') + 1)))) refuse('join')
  if (checked.tracesUrl !== '' && checked.tracesEndpoint !== '') refuse('tracesUrl', 'empty if `traces.endpoint` is set')
  if (checked.autoscaleRemoves === 'any' && checked.autoscale !== 'event' && checked.autoscale !== 'off')
    refuse('autoscaleRemoves', `the value \`highest\` if \`autoscale.by\` is ${checked.autoscale}`)
  if (checked.replaces === checked.name)
    refuse(
      'replaces',
      'the name of another host: a host that has lost its disk does not need this setting to rejoin under its own name'
    )
  else if (checked.replaces !== '' && checked.join.length === 0)
    refuse(
      'replaces',
      'no value, because `join` is not set and this host would create a new cluster. To replace a host, list running hosts in `join`'
    )
  refuseGateways(checked, refuse)
  refuseSharedPorts(checked, refuse)
  problems.push(...securityProblems(checked, sources))
  return problems
}

function refuseGateways(checked: HostSettings, refuse: (name: SettingName, why?: string) => void): void {
  if (checked.gatewayJoin.some(each => !isPort(each.slice(each.lastIndexOf(':') + 1)))) refuse('gatewayJoin')
  else if (checked.gatewayJoin.some(each => each.startsWith(`${checked.dc}@`)))
    refuse('gatewayJoin', `only hosts in other datacenters: list the hosts of this host’s datacenter (${checked.dc}) in join`)
}

function refuseSharedPorts(checked: HostSettings, refuse: (name: SettingName, why: string) => void): void {
  const taken = new Map<number, SettingName>()
  for (const name of ['httpPort', 'natsPort', 'routePort', 'monitorPort', 'gatewayPort', 'opsPort'] as const) {
    const other = taken.get(checked[name])
    if (other !== undefined) refuse(name, `a port of its own: ${settings.find(each => each.name === other)!.key} uses this one`)
    else if (checked[name] !== 0) taken.set(checked[name], name)
  }
}

function isPort(text: string): boolean {
  return Number(text) >= 1 && Number(text) <= 65_535
}

function refused(setting: Setting, value: unknown, source: string, allowed = setting.allowed): ConfigurationProblem {
  const key = spelling(setting, source)
  const shown = setting.isSecret ? 'not valid' : quoted(value)
  return { key, source, text: `${key} is ${shown}${key === source ? '' : ` (${source})`}: expected ${allowed}.` }
}

/** Explains a value that looks right, but has the wrong type; undefined for any other value. */
function mistyped(setting: Setting, value: unknown, source: string): ConfigurationProblem | undefined {
  const schema = hostSettingsSchema.properties[setting.name]
  const because = (what: string) => problem(spelling(setting, source), source, what)
  const shown = setting.isSecret ? '' : ` ${quoted(value)},`
  if (value === null) return because(`has no value: expected ${setting.allowed}`)
  const isScalar = typeof value === 'number' || typeof value === 'boolean'
  if (isScalar && setting.type === 'string' && (setting.isSecret || allows(schema, String(value))))
    return because(`is${shown} a ${typeof value}, but must be a string: put it in quotes`)
  if (typeof value !== 'string' || !allows(schema, valueOf(setting, value))) return undefined
  return because(
    setting.type === 'array'
      ? `is${shown} a string, but must be a list: put it in [brackets]`
      : `is${shown} a string, but must be a ${setting.type === 'boolean' ? 'boolean' : 'number'}: remove the quotes`
  )
}

/** @param what continues the sentence after the key */
function problem(key: string, source: string, what: string): ConfigurationProblem {
  return { key, source, text: `${key}${key === source ? '' : ` (${source})`} ${what}.` }
}

function spelling(setting: Setting, source: string): string {
  if (source === setting.flag || source === setting.variable) return source
  return source === 'given' ? setting.name : setting.key
}

function quoted(value: unknown): string {
  return JSON.stringify(Array.isArray(value) ? textOf(value) : value)?.slice(0, 120) ?? 'missing'
}

function unknown(key: string, source: string, known: readonly string[]): ConfigurationProblem {
  const near = nearestName(key, known)
  const advice = near === undefined ? 'see docs/configuration.md for the list' : `did you mean ${near}?`
  return { key, source, text: `${key.slice(0, 80)} is not a setting (${source}): ${advice}${near === undefined ? '.' : ''}` }
}

/** The known name closest to `given`, ignoring case and separators; undefined if none is close. */
export function nearestName(given: string, known: readonly string[], distanceMax = 3): string | undefined {
  const wanted = bare(given).slice(0, 64)
  let best: string | undefined
  let bestDistance = Math.min(distanceMax, Math.floor(wanted.length / 2)) + 1
  for (const name of known) {
    const distance = editDistance(wanted, bare(name), bestDistance)
    if (distance < bestDistance) {
      best = name
      bestDistance = distance
    }
  }
  return best
}

function bare(name: string): string {
  return name.toLowerCase().replaceAll(/[-_.\s]/g, '')
}

/** Number of insertions, deletions, replacements and swaps of neighbours, capped at `bound`. */
function editDistance(a: string, b: string, bound: number): number {
  if (Math.abs(a.length - b.length) >= bound) return bound
  let older: number[] = []
  let previous = Array.from({ length: b.length + 1 }, (_, at) => at)
  for (let i = 1; i <= a.length; i++) {
    const row = [i]
    for (let j = 1; j <= b.length; j++) {
      const same = a[i - 1] === b[j - 1]
      let cost = Math.min(previous[j]! + 1, row[j - 1]! + 1, previous[j - 1]! + (same ? 0 : 1))
      if (i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1]) cost = Math.min(cost, older[j - 2]! + 1)
      row.push(cost)
    }
    older = previous
    previous = row
  }
  return Math.min(previous[b.length]!, bound)
}
