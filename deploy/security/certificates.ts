import { execFile } from 'node:child_process'
import { X509Certificate } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { mkdir, mkdtemp, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { isIP } from 'node:net'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { certificateName } from '../../model/access/certificate-name.ts'
import { isUserName } from '../../model/access/user-table.ts'
import { patience } from '../../model/patience.ts'
import { certificatesIn } from './host-tls.ts'

export interface CertificateOrder {
  /** Created if missing, with access for this user only. */
  readonly directory: string
  /** Each host gets a certificate for this name or address, and for the machine's loopback names. */
  readonly hosts: readonly string[]
  /** Additional names and addresses for the certificate of every host. */
  readonly names: readonly string[]
  /** Each user of the cluster gets a certificate to log in with. */
  readonly users?: readonly string[]
  /** Name of the cluster; needed for users. */
  readonly cluster?: string
  readonly days: number
  /** Called if an existing authority expires before the new certificates. */
  readonly warn?: (text: string) => void
}

/** A certificate is valid only while its authority is, so the authority has to outlast many renewals: 20 years. */
const authorityDays = 7_305
const dayMs = 86_400_000
/** Loopback names, so that commands on the host itself can use them. */
const ownNames = ['localhost', '127.0.0.1', '::1']
const keyOptions = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes']

/**
 * Creates an authority and certificates (P-256) with openssl. Nothing is overwritten: an existing authority is reused, and any
 * other existing certificate is an error.
 * @returns the created files
 * @throws {Error} one sentence: openssl is missing or fails, a file already exists, or the authority has expired
 */
export async function makeCertificates(order: CertificateOrder): Promise<string[]> {
  const { directory, hosts, names, users = [], cluster = '', days } = order
  const file = (name: string): string => join(directory, name)
  const wanted = [...hosts.map(host => hostCertificate(host, names)), ...users.map(user => userCertificate(cluster, user))]
  const taken = wanted.flatMap(({ name }) => [`${name}.pem`, `${name}-key.pem`]).find(name => existsSync(file(name)))
  if (taken !== undefined) throw new Error(`${file(taken)} already exists: move it elsewhere, or leave that name out`)
  if (hosts.some(host => ['ca', 'ca-key'].includes(fileName(host))))
    throw new Error('a host named ca would overwrite the files of the certificate authority: use its address or another name')
  const [hasCertificate, hasKey] = [existsSync(file('ca.pem')), existsSync(file('ca-key.pem'))]
  if (hasCertificate !== hasKey)
    throw new Error(
      `${directory} contains ${hasCertificate ? 'ca.pem without ca-key.pem' : 'ca-key.pem without ca.pem'}: add the missing file, or remove the other`
    )
  if (hasCertificate) checkAuthority(file('ca.pem'), order)
  await mkdir(directory, { recursive: true, mode: 0o700 })
  const work = await mkdtemp(join(directory, '.new-'))
  const made: string[] = []
  // Files are created in a temporary folder and moved when complete, so an interruption leaves no partial ones.
  const keep = async (name: string): Promise<void> => {
    await rename(join(work, name), file(name))
    made.push(file(name))
  }
  try {
    if (!hasCertificate) {
      await authority(work)
      await keep('ca-key.pem')
      await keep('ca.pem')
    }
    for (const each of wanted) {
      await certify(work, directory, each, days)
      await keep(`${each.name}-key.pem`)
      await keep(`${each.name}.pem`)
    }
    return made
  } finally {
    await rm(work, { recursive: true, force: true })
  }
}

/** A host's certificate and its key, as PEM. */
export interface IssuedCertificate {
  readonly cert: string
  readonly key: string
}

/**
 * Creates a certificate for each host. The folder of the authority is only read, so it may be on a read-only medium.
 * @throws {Error} one sentence: openssl is missing or fails, or the authority has expired
 */
export async function issueCertificates(
  signer: string,
  order: Pick<CertificateOrder, 'hosts' | 'days' | 'warn'>
): Promise<IssuedCertificate[]> {
  checkAuthority(join(signer, 'ca.pem'), order)
  const work = await mkdtemp(join(tmpdir(), 'carillon-certificates-'))
  try {
    const issued: IssuedCertificate[] = []
    for (const host of order.hosts) {
      await certify(work, signer, { ...hostCertificate(host, []), name: 'host' }, order.days)
      issued.push({
        cert: await readFile(join(work, 'host.pem'), 'utf8'),
        key: await readFile(join(work, 'host-key.pem'), 'utf8')
      })
    }
    return issued
  } finally {
    await rm(work, { recursive: true, force: true })
  }
}

/** Whether one of the certificates in `trusted` has the key of the authority in the folder `signer`. */
export function isAuthorityAmong(signer: string, trusted: string): boolean {
  const { publicKey } = authorityIn(join(signer, 'ca.pem'))
  return certificatesIn(trusted, { key: 'tls.ca', path: 'ca.pem' }).some(each => each.publicKey.equals(publicKey))
}

function authorityIn(path: string): X509Certificate {
  const text = readFileSync(path)
  try {
    return new X509Certificate(text)
  } catch {
    throw new Error(`${path} contains no certificate: restore the file, or use a new folder`)
  }
}

function checkAuthority(path: string, { days, warn }: Pick<CertificateOrder, 'days' | 'warn'>): void {
  const endMs = Date.parse(authorityIn(path).validTo)
  const end = new Date(endMs).toUTCString()
  const advice = 'replace the authority, as docs/certificates.md describes'
  if (endMs < Date.now()) throw new Error(`the authority in ${path} expired on ${end}: ${advice}`)
  if (endMs < Date.now() + days * dayMs)
    warn?.(`the authority in ${path} expires on ${end}, and the new certificates are not valid after that: ${advice}`)
}

async function authority(work: string): Promise<void> {
  await writeFile(
    join(work, 'ca.cnf'),
    `[req]
distinguished_name = name
prompt = no
x509_extensions = extensions
[name]
CN = Carillon private authority
[extensions]
basicConstraints = critical, CA:TRUE, pathlen:0
keyUsage = critical, keyCertSign, cRLSign
subjectKeyIdentifier = hash
`
  )
  const files = ['-keyout', 'ca-key.pem', '-out', 'ca.pem', '-config', 'ca.cnf']
  await openssl(work, ['req', '-x509', ...keyOptions, '-sha256', '-days', String(authorityDays), ...files])
}

interface Wanted {
  /** File name of the certificate, without `.pem`. */
  readonly name: string
  readonly subject: string
  readonly usages: string
  /** `DNS:…`, `IP:…` or `URI:…` */
  readonly names: readonly string[]
}

function hostCertificate(host: string, names: readonly string[]): Wanted {
  const shown = [...new Set([host, ...names, ...ownNames])].map(each => `${isIP(each) === 0 ? 'DNS' : 'IP'}:${each}`)
  return { name: fileName(host), subject: host, usages: 'serverAuth, clientAuth', names: shown }
}

function userCertificate(cluster: string, user: string): Wanted {
  if (!isUserName(user))
    throw new Error(`${JSON.stringify(user.slice(0, 64))} is not a valid user name: use 1 to 32 characters from A-Z a-z 0-9 _ -`)
  return { name: `user-${user}`, subject: user, usages: 'clientAuth', names: [`URI:${certificateName(cluster, user)}`] }
}

async function certify(work: string, signer: string, { name, subject, usages, names }: Wanted, days: number): Promise<void> {
  await writeFile(
    join(work, `${name}.cnf`),
    `[req]
distinguished_name = name
prompt = no
[name]
CN = ${subject.slice(0, 64)}
[extensions]
basicConstraints = critical, CA:FALSE
keyUsage = critical, digitalSignature
extendedKeyUsage = ${usages}
subjectKeyIdentifier = hash
authorityKeyIdentifier = keyid
subjectAltName = ${names.join(', ')}
`
  )
  const request = ['-keyout', `${name}-key.pem`, '-out', `${name}.csr`, '-config', `${name}.cnf`]
  await openssl(work, ['req', '-new', ...keyOptions, ...request])
  const signing = ['-CA', resolve(signer, 'ca.pem'), '-CAkey', resolve(signer, 'ca-key.pem')]
  const files = ['-in', `${name}.csr`, '-out', `${name}.pem`, '-extfile', `${name}.cnf`, '-extensions', 'extensions']
  await openssl(work, ['x509', '-req', '-sha256', '-days', String(days), '-set_serial', serial(), ...signing, ...files])
}

/** Random serial numbers are unique without a counter file. */
function serial(): string {
  return `0x${crypto
    .randomUUID()
    .replaceAll('-', '')
    .replace(/^[89a-f]/, '1')}`
}

function fileName(host: string): string {
  return host.replaceAll(':', '_').replace('*', 'any')
}

function openssl(directory: string, words: readonly string[]): Promise<void> {
  return new Promise((done, reject) => {
    const old = process.umask(0o077)
    const child = execFile('openssl', [...words], { cwd: directory, timeout: patience.stepMs }, (error, _, stderr) => {
      if (error === null) return done()
      const isMissing = (error as NodeJS.ErrnoException).code === 'ENOENT'
      const detail = stderr.trim().split('\n').slice(-2).join(' ').slice(0, 400)
      reject(
        new Error(
          isMissing
            ? 'openssl was not found: install it (Debian: apt install openssl; macOS: brew install openssl), or create the certificates elsewhere, as docs/certificates.md describes'
            : `openssl ${words[0]} failed: ${detail === '' ? error.message : detail}`
        )
      )
    })
    process.umask(old)
    child.stdin?.end()
  })
}
