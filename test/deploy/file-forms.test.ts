import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { tlsOf, tokenOf } from '../../cli/connection/credentials.ts'
import { flattenedFile, readConfigurationFile } from '../../deploy/configuration/configuration-file.ts'
import { withSecrets } from '../../deploy/security/host-secrets.ts'
import { hostTlsOf } from '../../deploy/security/host-tls.ts'
import { temporaryDirectory } from '../cluster/cluster-rig.ts'
import { issue } from './certificate-files.ts'
import { hostOf } from './host-settings.ts'

const mark = '\ufeff'
const crlf = (text: string): string => text.replaceAll('\n', '\r\n')

/** Encodes a text as different editors and systems save it. */
const forms: Readonly<Record<string, (text: string) => Buffer>> = {
  'UTF-8': text => Buffer.from(text),
  'byte order mark and CRLF': text => Buffer.from(mark + crlf(text)),
  CR: text => Buffer.from(text.replaceAll('\n', '\r')),
  'blank lines at the end': text => Buffer.from(`${crlf(text)}\r\n  \r\n\r\n`),
  'UTF-16 LE': text => Buffer.from(mark + crlf(text), 'utf16le'),
  'UTF-16 BE': text => Buffer.from(mark + text, 'utf16le').swap16(),
  'UTF-16 without a byte order mark': text => Buffer.from(text, 'utf16le')
}

const environment = { servers: '', token: '', cluster: '' }

t.test('configuration, token and certificate files in all usual encodings → read alike', async t => {
  const folder = temporaryDirectory(t)
  const issued = await issue(t, 'a.example')
  for (const [form, saved] of Object.entries(forms)) {
    await t.test(form, async t => {
      const file = (name: string, text: string): string => {
        const path = join(folder, name)
        writeFileSync(path, saved(text))
        return path
      }
      const configuration = readConfigurationFile(file('c.yaml', '# où\nname: turm\nhttp:\n  port: 7100\nzone: "z 1"\n'))
      t.strictSame(
        [...flattenedFile(configuration!)],
        [
          ['name', 'turm'],
          ['http.port', 7100],
          ['zone', 'z 1']
        ]
      )

      const tokenFile = file('token', 'correct-horse-battery\n')
      t.equal(withSecrets(hostOf({ tokenFile })).token, 'correct-horse-battery')
      t.equal(tokenOf({ tokenFile }, environment), 'correct-horse-battery')

      const tls = { tlsCa: file('ca', issued.ca), tlsCert: file('cert', issued.cert), tlsKey: file('key', issued.key) }
      const host = hostTlsOf(hostOf({ ...tls, advertise: 'a.example' }), Date.now() + 1_000)
      t.equal(host?.material.cert.trim(), issued.cert.trim())
      t.equal(tlsOf(tls, environment)?.ca?.toString().trim(), issued.ca.trim())
    })
  }
})

t.test('certificates and keys, indented as in a YAML file → read as they were issued', async t => {
  const folder = temporaryDirectory(t)
  const issued = await issue(t, 'a.example')
  const file = (name: 'ca' | 'cert' | 'key'): string => {
    writeFileSync(join(folder, name), issued[name].replaceAll(/^/gm, '    '))
    return join(folder, name)
  }
  const tls = { tlsCa: file('ca'), tlsCert: file('cert'), tlsKey: file('key') }
  const host = hostTlsOf(hostOf({ ...tls, advertise: 'a.example' }), Date.now() + 1_000)
  t.equal(host?.material.key.trim(), issued.key.trim())
  t.equal(tlsOf(tls, environment)?.cert?.toString().trim(), issued.cert.trim())
})

t.test('files in other encodings, or with hidden characters → refused with their name and what to do', async t => {
  const folder = temporaryDirectory(t)
  const file = (name: string, bytes: Uint8Array): string => {
    writeFileSync(join(folder, name), bytes)
    return join(folder, name)
  }
  const old = file('old', Buffer.from('name: café\n', 'latin1'))
  t.throws(() => readConfigurationFile(old), /old cannot be read: it is neither UTF-8 nor UTF-16: save it as UTF-8/)
  const binary = file('der', Buffer.from([0x30, 0x82, 0x01, 0x0a, 0x02]))
  t.throws(() => tlsOf({ tlsCa: binary }, environment), /--tls-ca names .*der, which cannot be read: it is binary.*PEM/)
  t.throws(
    () => hostTlsOf(hostOf({ tlsCa: binary, tlsCert: binary, tlsKey: binary }), Date.now()),
    /tls\.ca names .*der, which cannot be read: it is binary.*PEM/
  )
  const two = file('two', Buffer.from('first-token\nsecond-token\n'))
  t.throws(() => tokenOf({ tokenFile: two }, environment), /two, which contains text besides the token/)
  t.throws(() => withSecrets(hostOf({ tokenFile: two })), /two, whose content is not valid/)
  const hidden = file('hidden', Buffer.from('correct-horse-battery\u200b\n'))
  t.throws(
    () => tokenOf({ tokenFile: hidden }, environment),
    /hidden, which contains the character U\+200B, which is not valid in a token/
  )
  const copied = file('copied', Buffer.from('# x\u00a0y\nname: a\nzone:\u00a0b\n'))
  t.throws(
    () => flattenedFile(readConfigurationFile(copied)!),
    /copied has U\+00A0 instead of a space on line 3: type a plain space/
  )
})
