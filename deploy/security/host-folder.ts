import { existsSync } from 'node:fs'
import { mkdir, rm, writeFile } from 'node:fs/promises'
import { basename, dirname, isAbsolute, join, relative, resolve } from 'node:path'
import { pemOfText } from '../../api/file-text.ts'
import { readConfiguration } from '../configuration/configuration.ts'
import { defaultConfigurationPath, flattenedFile, readConfigurationFile } from '../configuration/configuration-file.ts'
import { type HostSettings, type SettingName, settings } from '../configuration/configuration-schema.ts'
import { hasTls, pathSettings } from '../configuration/configuration-security.ts'
import { textOfFile, withSecrets } from './host-secrets.ts'

/** Variables that lead commands to the cluster, for a shell or a systemd unit. The directory and each host's folder have it. */
export const clientFile = 'client.env'

/** The files of a host's folder, by the settings that name them. The unit for systemd expects these names. */
export const credentialFiles = Object.freeze({
  tokenFile: 'token',
  clusterSecretFile: 'cluster-secret',
  tlsCa: 'ca.pem',
  tlsCert: 'host.pem',
  tlsKey: 'host-key.pem'
})

/** Settings that a new host never takes from another one. */
export const ownSettings: readonly SettingName[] = Object.freeze([
  ...(['name', 'bind', 'advertise', 'zone', 'weight', 'join', 'foundingHosts', 'replaces', 'token', 'clusterSecret'] as const),
  ...(Object.keys(credentialFiles) as (keyof typeof credentialFiles)[])
])

/** Contents by file name. */
export type Files = Readonly<Record<string, string>>

/** The folder of a host, as `carillon init` wrote it and its operator may have edited it, or a copy of /etc/carillon. */
export interface StoredFolder {
  readonly path: string
  /** The text of carillon.yaml. */
  readonly text: string
  readonly settings: HostSettings
  /** The settings in the file, as they are written there. */
  readonly written: ReadonlyMap<SettingName, unknown>
}

/** What a new host takes from the folder of another. */
export interface Inheritance {
  readonly token: string
  readonly ca: string
  /** All files that are copied, including those two. */
  readonly files: Files
  /** Paths in the settings that lie outside the folder, or are missing there. */
  readonly otherPaths: readonly string[]
}

/** The settings that a host would have in the folder `path`, if this were its carillon.yaml. @throws {ConfigurationError} */
export function settingsIn(path: string, text: string): HostSettings {
  // The operator's shell has variables such as CARILLON_TOKEN_FILE, which are meant for commands.
  const applies = (name: string): boolean => !name.startsWith('CARILLON_') || text.includes(`\${${name}`)
  return readConfiguration({
    hostname: basename(resolve(path)),
    workingDirectory: path,
    file: { path: join(path, defaultConfigurationPath), text },
    environment: Object.fromEntries(Object.entries(process.env).filter(([name]) => applies(name)))
  }).settings
}

/** @throws {ConfigurationError} its carillon.yaml is missing or invalid */
export function readFolder(path: string): StoredFolder {
  const file = readConfigurationFile(join(path, defaultConfigurationPath))!
  const checked = settingsIn(path, file.text)
  const written = new Map(flattenedFile(file).map(([key, value]) => [settingNamed(key)!, value]))
  return { path, text: file.text, settings: checked, written }
}

/** @param key either spelling that a file allows */
export function settingNamed(key: string): SettingName | undefined {
  return settings.find(each => each.key === key || each.name === key)?.name
}

/** @throws {Error} a secret or the authority's certificate cannot be read */
export function inheritanceOf({ path, settings: stored, written }: StoredFolder): Inheritance {
  // A copy of /etc/carillon may name its files by their paths on the host.
  const local = (file: string): string =>
    file !== '' && existsSync(join(path, basename(file))) && !isWithin(path, file) ? join(path, basename(file)) : file
  const { token, clusterSecret } = withSecrets({
    ...stored,
    tokenFile: local(stored.tokenFile),
    clusterSecretFile: local(stored.clusterSecretFile)
  })
  if (token === '' || !hasTls(stored) || (clusterSecret === '' && stored.busServers.length === 0))
    throw new Error(`the settings in ${path} lack TLS, the token or the cluster’s secret: use the folder of a secured host`)
  const ca = pemOfText(textOfFile(local(stored.tlsCa), 'tls.ca'))
  const files: Record<string, string> = { [credentialFiles.tokenFile]: `${token}\n`, [credentialFiles.tlsCa]: ca }
  if (clusterSecret !== '') files[credentialFiles.clusterSecretFile] = `${clusterSecret}\n`
  const otherPaths: string[] = []
  for (const name of ['data', 'storageKeysFile', ...pathSettings] as const) {
    if (ownSettings.includes(name) || !written.has(name) || stored[name] === '') continue
    const text = String(written.get(name))
    const file = resolve(path, stored[name])
    const isLocal = !isAbsolute(text) && isWithin(path, file)
    // The new host gets a data directory and credentials of its own.
    if (isLocal && (name === 'data' || Object.values<string>(credentialFiles).includes(relative(path, file)))) continue
    if (isLocal && existsSync(file)) files[relative(path, file)] = textOfFile(file, name)
    else otherPaths.push(text)
  }
  return { token, ca, files, otherPaths }
}

function isWithin(folder: string, path: string): boolean {
  return !relative(folder, path).startsWith('..')
}

/**
 * Creates all the folders with their files, or none of them. Only this user can read them.
 * @throws {Error} one exists already, or cannot be written
 */
export async function createFolders(folders: ReadonlyMap<string, Files>): Promise<void> {
  const created: string[] = []
  try {
    for (const [folder, files] of folders) {
      await mkdir(folder, { mode: 0o700 })
      created.push(folder)
      // If the process is killed, a folder without its settings cannot be mistaken for a complete one.
      const names = Object.keys(files).sort(
        (a, b) => Number(a === defaultConfigurationPath) - Number(b === defaultConfigurationPath)
      )
      for (const name of names) {
        await mkdir(dirname(join(folder, name)), { recursive: true, mode: 0o700 })
        await writeFile(join(folder, name), files[name]!, { mode: 0o600, flag: 'wx' })
      }
    }
  } catch (error) {
    for (const folder of created) await rm(folder, { recursive: true, force: true })
    throw error
  }
}
