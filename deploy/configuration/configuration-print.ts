import { stringify } from 'yaml'
import { allowedValues, propertyRows } from '../../model/bucket-properties.ts'
import type { Configuration } from './configuration.ts'
import { settings, textOf, type Setting } from './configuration-schema.ts'

/** One setting for `config print`: its value and the source that set it. */
export interface PrintedSetting {
  readonly key: string
  readonly value: unknown
  readonly source: string
}

/** Shown instead of a secret that is set. */
export const masked = '********'

/** Every setting in the schema's order. Secrets are masked, so the result may be logged or shown. */
export function printedSettings({ settings: values, sources }: Configuration): PrintedSetting[] {
  return settings.map(setting => {
    const value = values[setting.name]
    return { key: setting.key, value: setting.isSecret && value !== '' ? masked : value, source: sources[setting.name] }
  })
}

const introduction = `# Configuration

<!-- Written by deploy/configuration/configuration-document.ts from deploy/configuration/configuration-schema.ts; a test keeps the two equal. Change the schema. -->

This is the operator's reference of all settings and bucket properties.

A host reads its settings from four places. Later ones override earlier ones:

1. the defaults below
2. the file \`carillon.yaml\` in the working directory, or the one named by \`--config FILE\` or \`CARILLON_CONFIG\`
3. the environment, \`CARILLON_*\`
4. the flags of \`carillon host\`

A program that embeds a host passes its settings to \`startHost\`, using the flag names in camel case. \`startHost\` does not read a
configuration file, and ignores all \`CARILLON_*\` variables except \`CARILLON_NATS_SERVER\`. See [start-host.md](start-host.md).

\`carillon config print\` shows every value and its source, with secrets masked. Add \`--json\` for machine-readable output.

\`carillon config check\` checks whether a host would accept the configuration. If so, it exits with status 0 and reports which file
it read, if any. Otherwise it prints one sentence for each problem and exits with status 1. Like a starting host, it warns if a
size or duration is so small that it was probably meant in another unit.

Both commands accept the flags of \`carillon host\`. The error for an invalid value shows the key, the value and what was expected.
The error for an unknown key or flag suggests the closest known one. \`CARILLON_*\` variables that do not resemble any setting are
ignored, because Kubernetes sets such variables for a service named carillon. \`config check\` lists the ignored variables.

In environment variables and flags, separate the items of a list with commas.

In the file, \`\${NAME}\` in a value is replaced by that environment variable, which must be set and not empty. Write
\`\${NAME:-DEFAULT}\` to provide a default, and \`$\${\` for a literal \`\${\`. Inside \`[…]\`, put such a value in quotes. Variables in
\`storage.keysCommand\` are expanded by the shell instead.

In any path, \`~/\` stands for the home directory. If a path exists exactly as written, nothing in it is expanded.`

/** The whole text of docs/configuration.md. */
export function configurationDocument(): string {
  return `${introduction}

## Settings

| key in carillon.yaml | environment | flag | default | allowed | [if changed](#change-a-setting) |
|---|---|---|---|---|---|
${settings.map(row).join('\n')}

${settings.map(paragraph).join('\n')}

## Change a setting

A host reads its settings when it starts. If it already has data and a value has changed, one of three things happens. The same is
true for \`openStore\`.

- The new value **applies**.
- The **stored value stays**, because it determines where data is placed. The host logs a warning. Unless the configured value is
  the default, \`carillon doctor\` and the console show the finding \`setting_kept\`.
- The change is **refused**: the host does not start, and the error shows the stored value.

The last column of the table above shows which case applies to each setting. The following settings have exceptions or side effects:

| setting | if changed | note |
|---|---|---|
${settings.flatMap(changeRow).join('\n')}

## Bucket properties

\`carillon bucket set NAME PROPERTY=VALUE…\` and \`PUT /api/v1/buckets/NAME\` set these properties for one bucket. Where the default
names a setting, that setting of the host provides the default.

| property | allowed | default | meaning |
|---|---|---|---|
${propertyRows.map(propertyRow).join('\n')}

## Example

\`\`\`yaml
${stringify({ name: 'a', data: '/var/lib/carillon', http: { port: 7070 }, nats: { port: 7420 }, route: { port: 7620 }, join: ['127.0.0.1:7621'], zone: 'rack-1' }).trimEnd()}
\`\`\`

## Ports

Port 0 means any free port. \`npm start\` gives host n the ports 7070 + n, 7420 + n, 7620 + n and 7820 + n, and the data directory
./data/dev/host-n. \`--base-port P\` changes the ports to P + n, P + 350 + n, P + 550 + n and P + 750 + n.

## Listen on a network address

If \`bind\` is not a loopback address (127.0.0.0/8, ::1, localhost), the host starts only if every port uses TLS and requires
credentials:

\`\`\`yaml
bind: 0.0.0.0
advertise: a.example.org                             # address given to others; required with 0.0.0.0 and ::
tokenFile: /etc/carillon/token                       # carillon token > FILE
clusterSecretFile: /etc/carillon/cluster-secret      # carillon token > FILE; only for hosts
tls:                                                 # carillon certificates DIR --hosts a.example.org,…
  ca: /etc/carillon/ca.pem
  cert: /etc/carillon/host.pem
  key: /etc/carillon/host-key.pem
\`\`\`

Put a secret either in its setting or in a file, not in both. A newline at the end of the file is ignored. \`config check\` also
reads these files. On loopback all of this is optional, and a token can be used without TLS.

See [deployment.md](deployment.md) for the credentials that each port requires, and for systemd, Compose and Kubernetes files.

## Other variables

| variable | meaning |
|---|---|
| \`CARILLON_CONFIG\` | the configuration file, like \`--config\` |
| \`CARILLON_SERVERS\` | default of \`--servers\` for every command that talks to a cluster |
| \`CARILLON_CREDS\`, \`CARILLON_NKEY\`, \`CARILLON_INBOX_PREFIX\` | defaults of \`--creds\`, \`--nkey\` and \`--inbox-prefix\`, for [your own NATS servers](own-nats.md) |
| \`CARILLON_DEV_TOKEN\` | token of the local cluster that \`npm start\` runs; if unset, that cluster requires no credentials and listens on loopback |
`
}

const effectWords = { applies: 'applies', stays: 'stored value stays', refused: 'refused' } as const

function changeRow({ key, onChange: { effect, note } }: Setting): string[] {
  return note === undefined ? [] : [`| \`${key}\` | ${effectWords[effect]} | ${note} |`]
}

function row(setting: Setting): string {
  const byDefault = setting.defaultText === '' ? 'empty' : `\`${setting.defaultText}\``
  return `| \`${setting.key}\` | \`${setting.variable}\` | \`${setting.flag}\` | ${setting.default === undefined ? setting.defaultText : byDefault} | ${setting.allowed.replaceAll('|', '\\|')} | ${effectWords[setting.onChange.effect]} |`
}

function propertyRow({ name, type, default: usual, setting, about, more = '' }: (typeof propertyRows)[number]): string {
  const byDefault = usual === undefined ? 'none' : `\`${usual}\`${setting === undefined ? '' : `, or \`${setting}\``}`
  return `| \`${name}\` | ${allowedValues(type)} | ${byDefault} | ${`${about}. ${more}`.trimEnd()} |`
}

function paragraph(setting: Setting): string {
  const standard = setting.standard.map(name => `\`${name}\``).join(' or, failing that, ')
  return `- **\`${setting.key}\`**: ${setting.description}${standard === '' ? '' : ` If it is not set, ${standard} is used.`}${setting.isSecret ? ' This value is secret, and is never printed or logged.' : ''}`
}

/** A value as a table shows it. */
export function shownValue(value: unknown): string {
  return value === '' || (Array.isArray(value) && value.length === 0) ? '(empty)' : textOf(value)
}
