// test: gate
import { X509Certificate } from 'node:crypto'
import { mkdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import { readConfiguration } from '../../deploy/configuration/configuration.ts'
import { type HostTls, hostTlsOf } from '../../deploy/security/host-tls.ts'
import { TlsRenewal, tlsPollMs, tlsSettleMs } from '../../deploy/security/tls-renewal.ts'
import { MetricRegistry } from '../../runtime/metrics/metrics.ts'
import { VirtualClock } from '../../runtime/time/virtual-clock.ts'
import { temporaryDirectory } from '../cluster/cluster-rig.ts'
import { fits } from '../patterns.ts'
import { issue, shortenAuthority, TlsFiles } from './certificate-files.ts'

const dayMs = 86_400_000
const address = '10.1.2.3'

interface Rig {
  /** The certificates that the host switched to, in order. */
  readonly used: HostTls[]
  readonly warnings: string[]
  /** If set, the host fails to switch to a certificate, with this error. */
  refusal: Error | undefined
  figure(name: string, outcome?: string): number | undefined
  /** Advances the clock until the files have been read `count` times. */
  readings(count: number): Promise<void>
  days(count: number): Promise<void>
}

async function rigFor(t: Test, settings: TlsFiles['settings']): Promise<Rig> {
  const clock = new VirtualClock(Date.now() + 60_000)
  const hostClock = clock.host('a')
  const host = readConfiguration({
    hostname: 'a',
    workingDirectory: '/',
    given: { ...settings, advertise: address }
  }).settings
  const tls = hostTlsOf(host, clock.wallMs())
  if (tls === undefined) throw new Error('the settings name no certificate')
  const metrics = new MetricRegistry()
  const warn = (fields: object, text: string): void => void rig.warnings.push(`${text} ${JSON.stringify(fields)}`)
  const log = { debug() {}, info() {}, warn, error: warn }
  const rig: Rig = {
    used: [],
    warnings: [],
    refusal: undefined,
    figure: (name, outcome) =>
      metrics
        .snapshot()
        .find(each => each.name === name)
        ?.series.find(each => each.labels['outcome'] === outcome)?.value,
    async readings(count) {
      for (let reading = 0; reading < count; reading++) {
        while (!clock.step()) throw new Error('no reading is due')
        await until('the end of a reading', () => clock.waiting > 0)
      }
    },
    async days(count) {
      for (let quarter = 0; quarter < count * 4; quarter++) {
        hostClock.wallOffsetMs += dayMs / 4
        await this.readings(1)
      }
    }
  }
  const use = async (renewed: HostTls): Promise<void> => {
    if (rig.refusal !== undefined) throw rig.refusal
    rig.used.push(renewed)
  }
  const renewal = new TlsRenewal({ host, tls, clock: hostClock, log, metrics, use })
  renewal.start()
  t.teardown(() => renewal.stop())
  return rig
}

t.test('TLS renewal: certificate and key replaced one after the other → used once both match', async t => {
  const first = await issue(t, address)
  const second = await issue(t, address, 90, first)
  const files = new TlsFiles(t, first)
  const rig = await rigFor(t, files.settings)
  t.equal(rig.figure('certificate_days_left'), 59)
  const ends = [first.ca, first.cert].map(pem => Date.parse(new X509Certificate(pem).validTo))
  const earlier = Math.min(...ends) / 1_000
  t.equal(rig.figure('certificate_expiration_timestamp_seconds'), earlier, 'the earlier end of CA and certificate')
  files.replace('cert', second.cert)
  await rig.readings(20)
  t.same(rig.used, [])
  t.equal(rig.warnings.length, 1, 'one warning for 20 readings')
  t.match(rig.warnings[0], /cannot be used.*does not match the key in .*key\.pem \(tls\.key\)/)
  files.replace('key', second.key)
  await rig.readings(2)
  t.same(
    rig.used.map(each => each.material.cert),
    [second.cert]
  )
  t.equal(rig.figure('certificate_days_left'), 89)
  t.equal(rig.figure('certificate_renewals_total', 'taken'), 1)
  t.equal(rig.figure('certificate_renewals_total', 'refused'), 1)
  await rig.readings(5)
  t.equal(rig.used.length, 1)
  t.equal(rig.warnings.length, 1)
})

t.test(
  'TLS renewal: truncated, missing, expired or mismatched files → the host keeps its certificate, and warns once',
  async t => {
    const first = await issue(t, address)
    const files = new TlsFiles(t, first)
    const rig = await rigFor(t, files.settings)
    const [otherAuthority, otherHost, short] = [
      await issue(t, address),
      await issue(t, 'b.example', 60, first),
      await issue(t, address, 1, first)
    ]
    const cases: [string, () => void, RegExp][] = [
      [
        'half a certificate',
        () => files.write('cert', first.cert.slice(0, 300)),
        /tls\.cert.*ends in the middle of a certificate/
      ],
      [
        'a CA and half of another',
        () => files.write('ca', first.ca + otherAuthority.ca.slice(0, 400)),
        /tls\.ca.*ends in the middle of a certificate/
      ],
      ['half a key', () => files.write('key', first.key.slice(0, 100)), /contains no unencrypted private key/],
      ['an empty file', () => files.write('cert', ''), /contains no certificate/],
      ['no file', () => rmSync(files.settings.tlsKey), /cannot be read: ENOENT/],
      ['a file over the limit', () => files.write('ca', 'x'.repeat(70_000)), /70000 bytes, over the limit of 65536/],
      ['another CA', () => files.replace('ca', otherAuthority.ca), /did not sign/],
      ['another host', () => files.replaceAll(otherHost), /not valid for 10\.1\.2\.3/]
    ]
    for (const [name, change, reason] of cases) {
      const before = rig.warnings.length
      change()
      await rig.readings(6)
      t.equal(rig.warnings.length, before + 1, `${name}: one warning`)
      fits(t, rig.warnings.at(-1), reason, name)
      files.replaceAll(first)
      await rig.readings(3)
    }
    files.replaceAll(short)
    await rig.readings(3)
    t.equal(rig.used.length, 1, 'a certificate that is still valid is used')
    files.replaceAll(first)
    await rig.readings(3)
    await rig.days(2)
    files.replaceAll(short)
    await rig.readings(3)
    t.match(rig.warnings.at(-1), /expired on/)
    t.equal(rig.used.length, 2, 'no invalid certificate was used')
  }
)

t.test('TLS renewal: a file is written in pieces within a second → used once it is complete, without warnings', async t => {
  const first = await issue(t, address)
  const second = await issue(t, address)
  const files = new TlsFiles(t, first)
  const rig = await rigFor(t, files.settings)
  for (const length of [100, 500, first.ca.length]) {
    files.write('ca', (first.ca + second.ca).slice(0, length))
    await rig.readings(1)
  }
  files.write('ca', first.ca + second.ca)
  await rig.readings(2)
  t.same(rig.warnings, [])
  t.same(
    rig.used.map(each => each.material.ca),
    [first.ca + second.ca]
  )
  t.ok(tlsSettleMs < tlsPollMs)
})

t.test('TLS renewal: a new CA in three steps (both CAs, new certificates, new CA alone) → each step is used', async t => {
  const [first, second] = [await issue(t, address, 30), await issue(t, address, 80)]
  const files = new TlsFiles(t, first)
  const rig = await rigFor(t, files.settings)
  const both = `${first.ca}${second.ca}`
  files.replace('ca', both)
  await rig.readings(2)
  t.equal(rig.figure('certificate_days_left'), 29)
  files.replaceAll({ ...second, ca: both })
  await rig.readings(2)
  t.equal(rig.figure('certificate_days_left'), 79, 'the end of the old CA does not matter')
  files.replace('ca', second.ca)
  await rig.readings(2)
  t.same(
    rig.used.map(({ material }) => [material.ca, material.cert]),
    [
      [both, first.cert],
      [both, second.cert],
      [second.ca, second.cert]
    ]
  )
  t.same(rig.warnings, [])
})

t.test('TLS renewal: files behind symbolic links that change together, as in Kubernetes → used', async t => {
  const [first, second] = [await issue(t, address), await issue(t, address)]
  const folder = temporaryDirectory(t)
  const put = (version: string, { ca, cert, key }: typeof first): void => {
    mkdirSync(join(folder, version))
    for (const [name, text] of Object.entries({ 'ca.crt': ca, 'tls.crt': cert, 'tls.key': key }))
      writeFileSync(join(folder, version, name), text)
    symlinkSync(version, join(folder, '..data_tmp'))
    renameSync(join(folder, '..data_tmp'), join(folder, '..data'))
  }
  put('..1', first)
  for (const name of ['ca.crt', 'tls.crt', 'tls.key']) symlinkSync(join('..data', name), join(folder, name))
  const rig = await rigFor(t, {
    tlsCa: join(folder, 'ca.crt'),
    tlsCert: join(folder, 'tls.crt'),
    tlsKey: join(folder, 'tls.key')
  })
  put('..2', second)
  rmSync(join(folder, '..1'), { recursive: true })
  await rig.readings(2)
  t.same(
    rig.used.map(each => each.material.cert),
    [second.cert]
  )
  t.same(rig.warnings, [])
})

t.test(
  'TLS renewal: a certificate with 23 days left, not renewed → one warning a day from 21 days on, also once expired',
  async t => {
    const files = new TlsFiles(t, await issue(t, address, 23))
    const rig = await rigFor(t, files.settings)
    await rig.days(1)
    t.same(rig.warnings, [])
    await rig.days(4)
    t.same(
      rig.warnings.map(line => /"days":(-?\d+)/.exec(line)?.[1]),
      ['20', '19', '18', '17']
    )
    t.match(rig.warnings[0], /expires soon: replace the file.*systemctl reload carillon/)
    await rig.days(20)
    t.equal(rig.warnings.length, 24)
    t.match(rig.warnings.at(-1), /has expired.*"days":-3/)
    t.equal(rig.figure('certificate_days_left'), -3)
  }
)

t.test('TLS renewal: the authority expires before the certificate → the warning names the authority and its file', async t => {
  const issued = await issue(t, address)
  const files = new TlsFiles(t, { ...issued, ca: shortenAuthority(issued.authority, 10) })
  const rig = await rigFor(t, files.settings)
  await rig.readings(1)
  fits(t, rig.warnings, [/authority expires soon.*"days":9,"file":".*ca\.pem"/])
})

t.test('TLS renewal: a thread does not accept the new certificate → one warning, and retries until it does', async t => {
  const first = await issue(t, address)
  const second = await issue(t, address, 60, first)
  const files = new TlsFiles(t, first)
  const rig = await rigFor(t, files.settings)
  rig.refusal = new Error('the thread data-1 did not answer')
  files.replaceAll(second)
  await rig.readings(30)
  t.equal(rig.warnings.length, 1)
  t.match(rig.warnings[0], /did not accept the renewed certificate.*data-1/)
  rig.refusal = undefined
  await rig.readings(7)
  t.same(
    rig.used.map(each => each.material.cert),
    [second.cert]
  )
})
