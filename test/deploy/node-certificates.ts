// Certificates for machines without openssl. node:crypto makes keys and signatures, but cannot write X.509 (RFC 5280).
import { createHash, createPublicKey, generateKeyPairSync, randomBytes, sign } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { isIPv4 } from 'node:net'
import { join } from 'node:path'
import type { CertificateOrder } from '../../deploy/security/certificates.ts'
import { certificateName } from '../../model/access/certificate-name.ts'

const tags = {
  boolean: 0x01,
  integer: 0x02,
  bits: 0x03,
  bytes: 0x04,
  id: 0x06,
  text: 0x0c,
  shortTime: 0x17,
  time: 0x18,
  sequence: 0x30,
  set: 0x31,
  keyId: 0x80,
  dns: 0x82,
  uri: 0x86,
  ip: 0x87,
  version: 0xa0,
  extensions: 0xa3
}
const ids = {
  commonName: '550403',
  subjectKey: '551d0e',
  otherNames: '551d11',
  constraints: '551d13',
  authorityKey: '551d23',
  ecdsaWithSha256: '2a8648ce3d040302'
}
const authorityName = 'Carillon private authority'
const authorityDays = 7_305
const dayMs = 86_400_000

/** Writes the files that `makeCertificates` would. Addresses must be IPv4. */
export function writeCertificates({ directory, hosts, names, users = [], cluster = '', days }: CertificateOrder): void {
  mkdirSync(directory, { recursive: true })
  const write = (name: string, certify: (key: string) => string): void => {
    const key = generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey.export({ type: 'pkcs8', format: 'pem' }).toString()
    writeFileSync(join(directory, `${name}-key.pem`), key, { mode: 0o600 })
    writeFileSync(join(directory, `${name}.pem`), certify(key))
  }
  if (!existsSync(join(directory, 'ca.pem'))) write('ca', key => authorityOf(key, authorityDays))
  const signer = readFileSync(join(directory, 'ca-key.pem'), 'utf8')
  const issue = (name: string, subject: string, otherNames: Buffer[]): void =>
    write(name, key => certificateOf(subject, key, signer, days, extension('otherNames', der('sequence', ...otherNames))))
  const hostName = (name: string): Buffer => (isIPv4(name) ? der('ip', name.split('.').map(Number)) : der('dns', name))
  for (const host of hosts) issue(host, host, [...new Set([host, ...names, 'localhost', '127.0.0.1'])].map(hostName))
  for (const user of users) issue(`user-${user}`, user, [der('uri', certificateName(cluster, user))])
}

/** The certificate of an authority with this key. Both are PEM texts. */
export function authorityOf(key: string, days: number): string {
  return certificateOf(authorityName, key, key, days, extension('constraints', der('sequence', der('boolean', [0xff]))))
}

function certificateOf(subject: string, key: string, signer: string, days: number, purpose: Buffer): string {
  const algorithm = der('sequence', id('ecdsaWithSha256'))
  const nameOf = (name: string): Buffer => der('sequence', der('set', der('sequence', id('commonName'), der('text', name))))
  const keyIds = [
    extension('subjectKey', der('bytes', keyIdOf(key))),
    extension('authorityKey', der('sequence', der('keyId', keyIdOf(signer))))
  ]
  const content = der(
    'sequence',
    der('version', der('integer', [2])),
    der('integer', [1], randomBytes(15)),
    algorithm,
    nameOf(authorityName),
    der('sequence', timeOf(Date.now()), timeOf(Date.now() + days * dayMs)),
    nameOf(subject),
    publicKeyOf(key),
    der('extensions', der('sequence', purpose, ...keyIds))
  )
  const signed = der('sequence', content, algorithm, der('bits', [0], sign('sha256', content, signer)))
  return `-----BEGIN CERTIFICATE-----\n${signed.toString('base64').replace(/.{1,64}/g, '$&\n')}-----END CERTIFICATE-----\n`
}

function publicKeyOf(key: string): Buffer {
  return createPublicKey(key).export({ type: 'spki', format: 'der' })
}

/** As openssl computes it: from the point on the curve, with which the public key ends. */
function keyIdOf(key: string): Buffer {
  const pointBytes = 65
  return createHash('sha1').update(publicKeyOf(key).subarray(-pointBytes)).digest()
}

function timeOf(ms: number): Buffer {
  const text = new Date(ms).toISOString().replace(/[-:T]|\.\d+/g, '')
  return text < '2050' ? der('shortTime', text.slice(2)) : der('time', text)
}

function extension(name: keyof typeof ids, value: Buffer): Buffer {
  return der('sequence', id(name), der('bytes', value))
}

function id(name: keyof typeof ids): Buffer {
  return der('id', Buffer.from(ids[name], 'hex'))
}

/** One value of less than 64 KiB: its tag, its length, and its content. */
function der(tag: keyof typeof tags, ...parts: (Buffer | number[] | string)[]): Buffer {
  const content = Buffer.concat(parts.map(part => Buffer.from(part)))
  const { length } = content
  const longForm = length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff]
  return Buffer.concat([Buffer.from([tags[tag], ...(length < 0x80 ? [length] : longForm)]), content])
}
