import { isIP } from 'node:net'
import type { ConfigurationProblem } from './configuration-error.ts'
import { settings, type HostSettings, type SettingName } from './configuration-schema.ts'

/** Settings that hold a file path; '' if unset. */
export const pathSettings = Object.freeze([
  'tokenFile',
  'clusterSecretFile',
  'tlsCa',
  'tlsCert',
  'tlsKey',
  'busCredsFile',
  'busNkeyFile',
  'busTlsCa',
  'busTlsCert',
  'busTlsKey'
] as const)

/** Whether the address can only be reached from this machine. */
export function isLoopback(address: string): boolean {
  if (isIP(address) === 4) return address.startsWith('127.')
  return address === 'localhost' || address === '::1'
}

/** Whether the address stands for all addresses of this machine. Others cannot connect to it. */
export function isWildcard(address: string): boolean {
  return address === '0.0.0.0' || address === '::'
}

/** The address that others are given; never a wildcard. */
export function addressOfHost({ bind, advertise }: Pick<HostSettings, 'bind' | 'advertise'>): string {
  if (advertise !== '') return advertise
  return isWildcard(bind) ? '127.0.0.1' : bind
}

export function hasTls({ tlsCert }: Pick<HostSettings, 'tlsCert'>): boolean {
  return tlsCert !== ''
}

/** Problems in the combination of credentials and TLS settings. The files themselves are not read. */
export function securityProblems(
  checked: HostSettings,
  sources: Readonly<Partial<Record<SettingName, string>>>
): ConfigurationProblem[] {
  const problems: ConfigurationProblem[] = []
  const refuse = (name: SettingName, text: string): void => {
    problems.push({ key: keyOf(name), source: sources[name] ?? 'default', text })
  }
  for (const [secret, file] of [
    ['token', 'tokenFile'],
    ['clusterSecret', 'clusterSecretFile']
  ] as const) {
    if (checked[secret] !== '' && checked[file] !== '')
      refuse(file, `${secret} (${sources[secret]}) and ${file} (${sources[file]}) are both set: set only one.`)
  }
  if ((checked.busUser === '') !== (checked.busPassword === ''))
    refuse(
      checked.busUser === '' ? 'busUser' : 'busPassword',
      'bus.user and bus.password must be used together: set both or neither.'
    )
  const logins = (['busUser', 'busToken', 'busCredsFile', 'busNkeyFile'] as const).filter(name => checked[name] !== '')
  const login = logins.at(-1) ?? 'busUser'
  if (logins.length > 1) refuse(login, `${logins.map(keyOf).join(' and ')} cannot be used together: set only one.`)
  else if (login !== 'busUser' && checked.busServers.length === 0)
    refuse(login, `${keyOf(login)} has no effect without bus.servers: set bus.servers as well.`)
  if ((checked.busTlsCert === '') !== (checked.busTlsKey === ''))
    refuse(
      checked.busTlsCert === '' ? 'busTlsCert' : 'busTlsKey',
      'bus.tls.cert and bus.tls.key must be used together: set both or neither.'
    )
  const busTls = (['busTlsCa', 'busTlsCert', 'busTlsHandshakeFirst'] as const).find(name => Boolean(checked[name]))
  if (busTls !== undefined && checked.busServers.length === 0)
    refuse(busTls, `${keyOf(busTls)} has no effect without bus.servers: set bus.servers as well.`)
  const parts = (['tlsCa', 'tlsCert', 'tlsKey'] as const).filter(name => checked[name] === '')
  if (parts.length > 0 && parts.length < 3)
    refuse(
      parts[0]!,
      `tls.ca, tls.cert and tls.key must be used together: set ${parts.map(keyOf).join(' and ')} as well, or none of them.`
    )
  if (checked.tlsClients === 'certificate' && !hasTls(checked))
    refuse('tlsClients', 'tls.clients is "certificate", but TLS is off: set tls.ca, tls.cert and tls.key as well.')
  if (!isLoopback(checked.bind)) {
    const problem = beyondLoopback(checked, sources)
    if (problem !== undefined) refuse('bind', problem)
  }
  return problems
}

function beyondLoopback(checked: HostSettings, sources: Readonly<Partial<Record<SettingName, string>>>): string | undefined {
  const { bind, advertise, token, tokenFile, clusterSecret, clusterSecretFile, busServers } = checked
  const missing: string[] = []
  if (!hasTls(checked))
    missing.push(
      'TLS (create certificates with `carillon certificates DIR --hosts HOST,…`, then set tls.ca, tls.cert and tls.key)'
    )
  if (token === '' && tokenFile === '') missing.push('a token (`carillon token > FILE`, then set tokenFile)')
  if (clusterSecret === '' && clusterSecretFile === '' && busServers.length === 0)
    missing.push('a cluster secret (`carillon token > FILE`, then set clusterSecretFile)')
  if (isWildcard(bind) && (advertise === '' || isLoopback(advertise)))
    missing.push('the address that other hosts and clients use to reach this host (set advertise)')
  if (missing.length === 0) return undefined
  return (
    `bind is ${JSON.stringify(bind)} (${sources.bind}): any address other than loopback requires TLS and credentials on every port, but this configuration lacks ` +
    `${missing.join('; ')}. Add what is missing (see docs/certificates.md), or set bind to 127.0.0.1.`
  )
}

function keyOf(name: SettingName): string {
  return settings.find(each => each.name === name)!.key
}
