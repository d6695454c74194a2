import { spawn } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { Timeout } from '../../../api/requests/errors.ts'
import { header } from '../../api/nats/raw-nats-client.ts'
import { root } from '../../project/checkout.ts'
import { fits } from '../../patterns.ts'
import { examplesOf, ofThisBuild, run, runInShell } from '../examples/document-examples.ts'
import type { DoorRig } from './door-rig.ts'

const path = '/api/v1/buckets/_locks'
const examples = examplesOf(readFileSync(join(root, 'docs', 'locks.md'), 'utf8'))
const codeOf = (mark: string): string => examples.find(({ code }) => code.includes(mark))!.code

interface Step {
  readonly isDone: boolean
  readonly etag: string
  readonly fence: number
}

/** Locks at every door, mostly by the examples of docs/locks.md. */
export async function locks(t: Test, { http, raw, stores, cluster }: DoorRig): Promise<void> {
  const argumentsOf = (mark: string): string[] => {
    const program = ofThisBuild(codeOf(mark)).replace('nats://localhost:7421', cluster.servers[0]!).replace('ttl: 5', 'ttl: 2')
    return ['--input-type=module', '--eval', program]
  }

  await t.test('locks: clients at three hosts count in a plain variable → no count is lost, and fences rise', async t => {
    const fences: number[] = []
    let count = 0
    const work = async (store: (typeof stores)[number]): Promise<void> => {
      for (let turn = 0; turn < 5; turn++) {
        const { fence, release } = await store.lock('count', { ttl: 600 })
        const before = count
        await store.bucket('b').get('k')
        count = before + 1
        fences.push(fence)
        await release()
      }
    }
    await Promise.all([...stores, ...stores].map(work))
    t.equal(count, 30)
    t.ok(fences.every((fence, at) => Number.isSafeInteger(fence) && fence > (fences[at - 1] ?? 0)))
  })

  await t.test('locks: a client takes a lock again and again → another still gets it', async t => {
    const other = { waits: true }
    let lock = await stores[0]!.lock('busy')
    const waited = stores[1]!
      .lock('busy')
      .finally(() => (other.waits = false))
      .then(({ release }) => release())
    while (other.waits) lock = await lock.release().then(() => stores[0]!.lock('busy'))
    await t.resolves(Promise.all([waited, lock.release()]))
  })

  const [address = '', ...curls] = codeOf('curl').replace('7071', `${cluster.hosts[1]!.httpPort}`).split('\n')
  const overHttp = async (step: number, etag: string): Promise<Step> => {
    const printed = await runInShell(`ME=me ETAG='${etag}'\n${address.replace('localhost', '127.0.0.1')}\n${curls[step]}`)
    const headerOf = (name: string): string => new RegExp(`^${name}: (.*)$`, 'mi').exec(printed)?.[1] ?? ''
    return { isDone: /^HTTP\S+ 20/.test(printed), etag: headerOf('etag'), fence: Number(headerOf('carillon-fence')) }
  }
  const overNats = async (step: number, etag: string): Promise<Step> => {
    const line = codeOf('nats request').split('\n')[step]!.replace('$ETAG', etag)
    const headers = Object.fromEntries([...line.matchAll(/-H .(\S+?):(\S+)['"]/g)].map(([, name, value]) => [name!, value!]))
    const reply = await raw[2]!.request(line.split(' ')[2]!, { headers, payload: line.includes('$ME') ? 'me' : '' })
    const isDone = header(reply, 'Carillon-Code') === ''
    return { isDone, etag: header(reply, 'Carillon-ETag'), fence: Number(header(reply, 'Carillon-Fence')) }
  }
  for (const [door, send] of Object.entries({ HTTP: overHttp, NATS: overNats })) {
    await t.test(`docs/locks.md: a client over ${door} and one in TypeScript → they exclude each other`, async t => {
      const before = await stores[0]!.lock('invoices')
      t.notOk((await send(0, '')).isDone)
      await before.release()
      const taken = await send(0, '')
      t.ok(taken.isDone && taken.fence > before.fence)
      const renewed = await send(1, taken.etag)
      await t.rejects(stores[0]!.lock('invoices', { waitMs: 0 }), Timeout)
      t.notOk((await send(2, taken.etag)).isDone, 'only the latest ETag releases')
      t.ok((await send(2, renewed.etag)).isDone)
      const after = await stores[0]!.lock('invoices', { waitMs: 0 })
      t.ok(after.fence > taken.fence)
      await after.release()
    })
  }

  await t.test('docs/locks.md: the first program → it ends; the leader is killed → the other leads, in a later term', async t => {
    t.match(await run(process.execPath, argumentsOf("'invoices'")), /^held, with the fence \d+\n$/)
    const terms: { readonly term: number; readonly instance: number }[] = []
    const instances = [0, 1].map(instance => {
      const child = spawn(process.execPath, argumentsOf("'scheduler'"), { stdio: ['ignore', 'pipe', 'inherit'] })
      child.stdout.on('data', text => terms.push({ term: Number(/\d+/.exec(String(text))), instance }))
      t.teardown(() => child.kill('SIGKILL'))
      return child
    })
    await until('an instance leads', () => terms.length > 0, 30_000)
    const first = terms[0]!
    instances[first.instance]!.kill('SIGKILL')
    await until('the other leads', () => terms.at(-1)!.instance !== first.instance, 30_000)
    t.ok(terms.at(-1)!.term > first.term)
  })

  await t.test('locks: requests that would break a lock, or keep it for ever → refused, and it stays held', async t => {
    const lock = await stores[0]!.lock('kept', { ttl: 600 })
    const create = { 'if-none-match': '*' }
    const wrong: [method: string, path: string, headers: Record<string, string>, detail: RegExp][] = [
      ['PUT', '/keys/kept?ttl=5', {}, /acquire one with a create/],
      ['PUT', '/keys/kept?ttl=5', { 'if-match': '*' }, /ETag of your last write/],
      ['DELETE', '/keys/kept', {}, /ETag of your last write/],
      ['PUT', '/keys/other', create, /give a ttl from 0.1 to 86400/],
      ['PUT', '/keys/other?ttl=0', create, /give a ttl/],
      ['PUT', '', {}, /reserved for locks/],
      ['DELETE', '', {}, /reserved for locks/],
      ['DELETE', '?drop=true', {}, /reserved for locks/],
      ['DELETE', '/keys?prefix=k', {}, /reserved for locks/]
    ]
    for (const [method, rest, headers, detail] of wrong)
      fits(t, await http(1, method, path + rest, method === 'PUT' ? {} : undefined, headers), { status: 400, json: { detail } })
    fits(t, await http(2, 'PUT', `${path}/keys/kept?ttl=5`, {}, create), { status: 412, json: { retry_after_ms: Number } })
    fits(t, await http(2, 'GET', path), { json: { type: 'consistent' } })
    t.notMatch((await http(2, 'GET', '/api/v1/buckets')).text, /_locks/)
    await lock.release()
  })
}
