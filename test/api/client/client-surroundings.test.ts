// test: gate, own process
import { generateKeyPairSync } from 'node:crypto'
import dns from 'node:dns'
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import type { Socket } from 'node:net'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { clientTls, type TlsOptions } from '../../../api/client/connection/client-tls.ts'
import { ClusterConnection } from '../../../api/client/connection/cluster-connection.ts'
import { until } from '../../../bench/targets/waiting.ts'
import { connectToNats } from '../../../bus/nats/nats-connect.ts'
import { greetingServers } from '../../../bus/nats/server-search.ts'
import { folderFor, natsServerFor, ownPorts } from '../../bus/nats-fixture.ts'
import { type Treatment, unsteadyFront } from '../../bus/unsteady-front.ts'
import { issueAll } from '../../deploy/certificate-files.ts'
import { rejectsWith, throwsWith } from '../../patterns.ts'

async function clientOf(t: Test, server: string, tls?: TlsOptions): Promise<ClusterConnection> {
  const servers = [server]
  const client = await ClusterConnection.connect({
    servers,
    cluster: 'carillon',
    tls: clientTls(tls, servers),
    refused: () => {}
  })
  t.teardown(() => client.close())
  return client
}

/** A new authority with one certificate. */
async function authorityFor(t: Test) {
  const directory = await folderFor(t)
  await issueAll({ directory, hosts: ['127.0.0.1'], names: [], days: 2 })
  return {
    caFile: join(directory, 'ca.pem'),
    certFile: join(directory, '127.0.0.1.pem'),
    keyFile: join(directory, '127.0.0.1-key.pem')
  }
}

t.test('client: no host takes admin requests yet → one waits and arrives once, unless it is aborted or out of time', async t => {
  const server = await natsServerFor(t)
  const client = await clientOf(t, server.url)
  const abort = new AbortController()
  const waiting = client.admin('bucket-set', { bucket: 'waits' }, 60_000)
  const aborted = rejectsWith(t, client.admin('bucket-set', { bucket: 'aborted' }, 60_000, abort.signal), { name: 'AbortError' })
  await rejectsWith(t, client.admin('bucket-set', { bucket: 'late' }, 1_000), {
    code: 'unavailable',
    message: /^nothing is listening/
  })
  abort.abort()
  const door = await connectToNats({ servers: server.url, user: server.door.user, pass: server.door.password })
  t.teardown(() => door.close())
  const heard: unknown[] = []
  door.subscribe('carillon.>', {
    callback: (_, message) => {
      heard.push(message.json())
      message.respond('true')
    }
  })
  await aborted
  t.same([await waiting, heard], [true, [{ bucket: 'waits' }]])
})

t.test('client: an admin request, such as a listing, exceeds a message → too_large and refused, with the limit', async t => {
  const client = await clientOf(t, (await natsServerFor(t)).url)
  const limit = 1024 * 1024
  // The second one exceeds it only with its headers.
  for (const length of [2 * limit, limit - 20])
    await rejectsWith(t, client.admin('keys', { prefix: 'x'.repeat(length) }, 60_000), {
      code: 'too_large',
      outcome: 'refused',
      fault: { limit }
    })
})

t.test('client: each lookup takes longer than any attempt may → it reconnects, and lookups do not pile up', async t => {
  const server = await natsServerFor(t)
  let first: Socket | undefined
  const front = await unsteadyFront(t, server.ports.client, [(_, forward) => void (first = forward())])
  let delayMs = 0
  let [inFlight, inFlightMax] = [0, 0]
  const { lookup } = dns
  const useLookup = (lookup: unknown): void => {
    Object.assign(dns, { lookup })
    syncBuiltinESMExports()
  }
  useLookup((_name: string, _options: unknown, found: (error: null, addresses: dns.LookupAddress[]) => void) => {
    inFlightMax = Math.max(inFlightMax, ++inFlight)
    setTimeout(() => {
      inFlight--
      found(null, [{ address: '127.0.0.1', family: 4 }])
    }, delayMs)
  })
  t.teardown(() => useLookup(lookup))
  const client = await clientOf(t, front.replace('127.0.0.1', 'localhost'))
  const { ended } = client.current!
  delayMs = 5_200
  first!.destroy()
  await ended
  await until('a new connection', () => client.current !== undefined, 60_000)
  t.equal(inFlightMax, 1)
})

t.test('search: a server takes 1.3 s to greet → passed over at first, but found later in the outage', async t => {
  const server = await natsServerFor(t)
  const slow: Treatment = (_, forward) => void setTimeout(forward, 1_300)
  const front = await unsteadyFront(t, server.ports.client, [slow, slow])
  const foundAfter = async (outageMs: number) => (await greetingServers('', [front], [], undefined, { outageMs }).next()).value
  t.same(await Promise.all([0, 20_000].map(foundAfter)), [undefined, front])
})

t.test(
  'client: the server returns with another CA → errors and a warning say so; its files are renewed → it connects',
  async t => {
    const warnings = t.capture(process, 'emitWarning')
    const [own, next, ports] = [await authorityFor(t), await authorityFor(t), await ownPorts()]
    const before = await natsServerFor(t, { ports, tls: { ...own, asksClients: true } })
    const client = await clientOf(t, before.url, own)
    await before.stop()
    await natsServerFor(t, { ports, tls: { ...next, asksClients: true } })
    await until('a failed handshake', () => client.failureText.includes('certificate'))
    await rejectsWith(t, client.ring(500), {
      code: 'unavailable',
      message: /the last connection attempt failed for .*certificate/
    })
    for (const name of ['caFile', 'certFile', 'keyFile'] as const) cpSync(next[name], own[name])
    await until('a new connection', () => client.current !== undefined)
    t.same([client.failureText, warnings().map(({ args }) => args[1])], ['', [{ code: 'CARILLON_CERTIFICATE' }]])
  }
)

t.test('client: TLS files are unusable → refused at the start; later, the previous ones stay, with a warning', async t => {
  const warnings = t.capture(process, 'emitWarning')
  const [own, next] = [await authorityFor(t), await authorityFor(t)]
  const tls = clientTls(own, [])!
  const before = { ...tls }
  const refuses = (given: TlsOptions, message: RegExp) =>
    throwsWith(t, () => clientTls(given, []), { code: 'bad_request', message })
  refuses({ ...own, ca: before.ca }, /cannot be used together/)
  refuses({ certFile: own.certFile }, /must be used together/)
  refuses({ ...own, keyFile: before.key }, /^tls.keyFile must be a string with a path: use tls.key for PEM text$/)
  refuses({ caFile: own.keyFile }, /cannot be used for TLS/)

  cpSync(next.certFile, own.certFile)
  refuses(own, /the matching key/)
  await until('a warning', () => tls.cert === before.cert && warnings().length === 1)
  t.same({ ...tls }, before)
  cpSync(next.keyFile, own.keyFile)
  await until('the new pair', () => tls.cert === readFileSync(next.certFile, 'utf8') && tls.key !== before.key)

  writeFileSync(own.caFile, '')
  refuses(own, /not a PEM file/)
  await until('another warning', () => tls.ca === before.ca && warnings().length === 1)
  rmSync(own.caFile)
  refuses(own, /^tls.caFile names .*ENOENT/)
})

t.test(
  'client: a second CA is cut off, or the key is of another kind → not taken over; at the start, only a warning',
  async t => {
    const warnings = t.capture(process, 'emitWarning')
    const [own, next] = [await authorityFor(t), await authorityFor(t)]
    const [ca, nextCa] = [readFileSync(own.caFile, 'utf8'), readFileSync(next.caFile, 'utf8')]
    const otherKey = generateKeyPairSync('ed25519').privateKey.export({ type: 'pkcs8', format: 'pem' })
    const flaws = [
      [own.caFile, ca + nextCa.slice(0, 200), /the ca is truncated/],
      [own.keyFile, otherKey, /does not match the certificate/]
    ] as const
    writeFileSync(own.caFile, `${ca}# Each block begins with -----BEGIN CERTIFICATE-----\n`)
    clientTls(own, [])
    t.strictSame(warnings(), [], 'a comment is no block')
    for (const [file, text, why] of flaws) {
      const [tls, whole] = [clientTls(own, [])!, readFileSync(file)]
      const before = { ...tls }
      writeFileSync(file, text)
      t.strictSame(await warningOf(() => tls.ca, warnings, why), 'the client keeps its previous certificates')
      t.strictSame({ ...tls }, before)
      t.strictSame(await warningOf(() => clientTls(own, []), warnings, why), 'the client may be unable to connect')
      writeFileSync(file, whole)
    }
  }
)

/** Repeats the act until it causes a warning for that reason. @returns the warning without the reason */
async function warningOf(act: () => unknown, warnings: () => { args: unknown[] }[], why: RegExp): Promise<string | undefined> {
  let text = ''
  await until('a warning', () => {
    act()
    return why.test((text = String(warnings()[0]?.args[0])))
  })
  return text.split(',')[0]
}
