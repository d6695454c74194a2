import { createHmac } from 'node:crypto'
import { readFileSync, statSync } from 'node:fs'
import { readFile, stat } from 'node:fs/promises'
import { certificateToken } from '../../api/access/certificate-user.ts'
import { textOfFileBytes } from '../../api/file-text.ts'
import type { NatsUser } from '../../bus/server/nats-config.ts'
import type { User } from '../../model/access/user-table.ts'
import type { HostSettings, SettingName } from '../configuration/configuration-schema.ts'
import { settings } from '../configuration/configuration-schema.ts'

const fileBytesMax = 64 * 1024

/**
 * Replaces the names of secret files by their contents.
 * @throws {Error} a sentence that names the file, but never its content
 */
export function withSecrets(host: HostSettings): HostSettings {
  return Object.freeze({
    ...host,
    token: secretOf(host, 'token', 'tokenFile'),
    clusterSecret: secretOf(host, 'clusterSecret', 'clusterSecretFile')
  })
}

/** The values that must never be shown, and those derived from them. */
export function secretsOf(host: HostSettings): readonly string[] {
  const own = settings.filter(({ isSecret }) => isSecret).flatMap(({ name }) => String(host[name]).split('\n'))
  return [...own, ...routeSecretsOf(host)]
}

/**
 * Credentials that the nats-servers present to each other, derived from the cluster secrets without revealing them. A server
 * requires the first. It also presents the one for the former secret, so that it can connect to servers that still require that
 * one. Empty if there is no secret.
 */
export function routeSecretsOf({ cluster, clusterSecret }: Pick<HostSettings, 'cluster' | 'clusterSecret'>): readonly string[] {
  return clusterSecret
    .split('\n')
    .filter(secret => secret !== '')
    .map(secret => createHmac('sha256', secret).update(`carillon route ${cluster}`).digest('base64url'))
}

/**
 * Secret from which hosts derive the tokens that users get for their certificates; '' if clients need none. It stays the same
 * while the cluster's token or secret is replaced host by host.
 */
export function certificateSecretOf({ tlsClients, clusterSecret, token }: HostSettings): string {
  return tlsClients === 'certificate' && token !== '' ? clusterSecret.split('\n').at(-1)! || token : ''
}

/** The users for the configuration of a nats-server, with their certificate tokens if clients need certificates. */
export function withCertificates(host: HostSettings, users: readonly User[]): readonly NatsUser[] {
  const secret = certificateSecretOf(host)
  return secret === '' ? users : users.map(user => ({ ...user, certificateToken: certificateToken(secret, user) }))
}

/** Reads a file. @throws {Error} a sentence that names the setting and the file */
export function textOfFile(path: string, key: string, bytesMax = fileBytesMax): string {
  try {
    checkSize(statSync(path).size, bytesMax)
    return textOfFileBytes(readFileSync(path))
  } catch (error) {
    throw unreadable(path, key, error)
  }
}

/** Like `textOfFile`, but asynchronous. */
export async function readTextOfFile(path: string, key: string): Promise<string> {
  try {
    checkSize((await stat(path)).size)
    return textOfFileBytes(await readFile(path))
  } catch (error) {
    throw unreadable(path, key, error)
  }
}

function checkSize(bytes: number, bytesMax = fileBytesMax): void {
  if (bytes > bytesMax) throw new Error(`it is ${bytes} bytes, over the limit of ${bytesMax}`)
}

function unreadable(path: string, key: string, error: unknown): Error {
  return fileError({ key, path }, `which cannot be read: ${(error as Error).message}`, { cause: error })
}

/** A file, and the setting that names it. */
export interface NamedFile {
  readonly key: string
  readonly path: string
}

/** An error about the file of a setting, whose key it has as a member. @param what continues the sentence after the path */
export function fileError({ key, path }: NamedFile, what: string, options?: ErrorOptions): Error & { readonly key: string } {
  return Object.assign(new Error(`${key} names ${path}, ${what}`, options), { key })
}

function secretOf(host: HostSettings, name: 'token' | 'clusterSecret', file: 'tokenFile' | 'clusterSecretFile'): string {
  if (host[file] === '') return host[name]
  // Editors and shells append a newline.
  const lines = textOfFile(host[file], file)
    .trim()
    .split(/\s*\n\s*/)
  const { pattern, allowed } = rulesOf(name)
  const linesMax = name === 'clusterSecret' ? 2 : 1
  if (lines.length > linesMax || lines.some(line => line === '' || !pattern.test(line))) {
    const more = linesMax > 1 ? ', and optionally the previous secret on a second line' : ''
    throw fileError({ key: file, path: host[file] }, `whose content is not valid: expected ${allowed}${more}`)
  }
  return lines.join('\n')
}

function rulesOf(name: SettingName): { readonly pattern: RegExp; readonly allowed: string } {
  const setting = settings.find(each => each.name === name)!
  return { pattern: new RegExp(setting.pattern ?? ''), allowed: setting.allowed }
}
