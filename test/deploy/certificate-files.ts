import { copyFileSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { type CertificateOrder, makeCertificates } from '../../deploy/security/certificates.ts'
import { folderOf } from '../abilities.ts'
import { temporaryDirectory } from '../cluster/cluster-rig.ts'
import { authorityOf, writeCertificates } from './node-certificates.ts'

/** A certificate for one address, as PEM texts. */
export interface Issued {
  readonly ca: string
  readonly cert: string
  readonly key: string
  /** Directory of the CA that signed it. */
  readonly authority: string
}

/** Creates certificates as `carillon certificates` does, or with Node alone if openssl is missing. */
export async function issueAll(order: CertificateOrder): Promise<void> {
  if (folderOf('openssl') === undefined) writeCertificates(order)
  else await makeCertificates(order)
}

/** @param from a certificate whose CA also signs this one; default: a new CA */
export async function issue(t: Test, address: string, days = 60, from?: Issued): Promise<Issued> {
  const directory = temporaryDirectory(t)
  if (from !== undefined)
    for (const name of ['ca.pem', 'ca-key.pem']) copyFileSync(join(from.authority, name), join(directory, name))
  await issueAll({ directory, hosts: [address], names: [], days })
  const file = (name: string): string => readFileSync(join(directory, name), 'utf8')
  return { ca: file('ca.pem'), cert: file(`${address}.pem`), key: file(`${address}-key.pem`), authority: directory }
}

/** Signs the authority in `directory` again, so that it expires in `days`. @returns its new text */
export function shortenAuthority(directory: string, days: number): string {
  const text = authorityOf(readFileSync(join(directory, 'ca-key.pem'), 'utf8'), days)
  writeFileSync(join(directory, 'ca.pem'), text)
  return text
}

const parts = ['ca', 'cert', 'key'] as const

/** The three TLS files of a host, and the settings that name them. */
export class TlsFiles {
  readonly settings: { readonly tlsCa: string; readonly tlsCert: string; readonly tlsKey: string }
  readonly #directory: string

  constructor(t: Test, first: Issued) {
    this.#directory = temporaryDirectory(t)
    const at = (name: string): string => join(this.#directory, name)
    this.settings = { tlsCa: at('ca.pem'), tlsCert: at('cert.pem'), tlsKey: at('key.pem') }
    for (const part of parts) this.replace(part, first[part])
  }

  /** Overwrites the file in place, as `cp` does. */
  write(part: (typeof parts)[number], text: string): void {
    writeFileSync(join(this.#directory, `${part}.pem`), text)
  }

  /** Replaces the file by renaming a new one, as certbot does. */
  replace(part: (typeof parts)[number], text: string): void {
    const file = join(this.#directory, `${part}.pem`)
    writeFileSync(`${file}.new`, text, { mode: 0o600 })
    renameSync(`${file}.new`, file)
  }

  replaceAll(issued: Issued): void {
    for (const part of parts) this.replace(part, issued[part])
  }
}
