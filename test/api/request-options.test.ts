import { Command } from 'commander'
import t from 'tap'
import type { QuorumOptions, StoreRequest } from '../../actors/coordinator/coordinator-protocol.ts'
import {
  mayShareRead,
  noOptions,
  optionRows,
  optionsBySide,
  type OptionType,
  type OptionValue,
  setsOnly,
  usualOf
} from '../../actors/coordinator/option-table.ts'
import { areOptions, readOptions, writeOptions } from '../../actors/coordinator/wire/options-wire.ts'
import { Reader, Writer } from '../../bus/codec.ts'
import { clientOptions } from '../../cli/connection/store-cluster.ts'
import { addQuorumOptions, type QuorumFlags, requestOptionsOf } from '../../cli/options.ts'
import { storeRig } from './client/client-store-rig.ts'
import { httpClusterRig } from './http/http-rig.ts'
import { natsRig } from './nats/nats-rig.ts'

/** The values that differ from giving none. */
function valuesOf(type: OptionType): readonly OptionValue[] {
  return type.kind === 'whole' ? [1, 3] : type.kind === 'flag' ? [!type.usual] : type.values
}

/** The options that have an effect. */
function effective(options: QuorumOptions): object {
  const set = optionRows.filter(({ member, type }) => (options[member] ?? usualOf(type)) !== usualOf(type))
  return Object.fromEntries(set.map(({ member }) => [member, options[member]]))
}

function bytesOf(options: QuorumOptions): number[] {
  const writer = new Writer()
  writeOptions(options, writer)
  return [...writer.view()]
}

const decoded = (bytes: readonly number[]): QuorumOptions => readOptions(new Reader().open(Buffer.from(bytes)))

t.test('options: each value of each option, at every door → it reaches the coordinator, and no other does', async t => {
  const [http, nats, client] = [await httpClusterRig(t), await natsRig(t), storeRig()]
  const bucket = client.store.bucket('b')
  const { paths } = (await http.ask('GET', '/openapi.json')).json()
  for (const side of ['read', 'write'] as const) {
    const [op, method] = side === 'read' ? (['get', 'GET'] as const) : (['put', 'PUT'] as const)
    const body = side === 'read' ? undefined : { value: 1 }
    const viaClient = async (options: object) => {
      await client.run<unknown>(side === 'read' ? bucket.get('k', options) : bucket.put('k', 1, options))
      return client.cluster.requests.at(-1)!.request
    }
    for (const { name, member, type, flags = `--${name}` } of optionsBySide[side]) {
      const documented: { name: string }[] = paths['/api/v1/store/{key}'][op].parameters
      t.ok(
        documented.some(each => each.name === name),
        `OpenAPI, ${name} of a ${op}`
      )
      for (const value of valuesOf(type)) {
        const headers = { [`Carillon-${name}`]: String(value) }
        const batch = { operations: [{ op, key: 'k', ...body }] }
        const words = type.kind === 'flag' ? [value === true ? flags : `--no-${name}`] : [flags.split(' ').at(-1)!, String(value)]
        const given = addQuorumOptions(new Command(), side, true).parse(words, { from: 'user' }).opts<QuorumFlags>()
        const atHttp = (asked: Promise<unknown>) => asked.then(() => http.store.requests.splice(0).at(-1))
        const atNats = (asked: Promise<unknown>) => asked.then(() => nats.store.requests.splice(0).at(-1))
        const arrived = {
          parameter: await atHttp(http.ask(method, `/api/v1/store/k?${name}=${value}`, body)),
          header: await atHttp(http.ask(method, '/api/v1/store/k', body, headers)),
          raw: await atHttp(http.ask(method, `/api/v1/buckets/b/keys/k?${name}=${value}`, body)),
          batch: await atHttp(http.ask('POST', `/api/v1/buckets/b/batch?${name}=${value}`, batch)),
          nats: await atNats(nats.client.request(`carillon.kv.${op}.b.k`, { headers })),
          'NATS batch': await atNats(nats.client.request('carillon.kv.batch.b', { headers, payload: JSON.stringify(batch) })),
          client: await viaClient({ [name]: value }),
          'client batch': await client
            .run(bucket.batch([{ op, key: 'k', ...body } as never], { [name]: value }))
            .then(() => client.cluster.requests.at(-1)!.request),
          command: await viaClient(clientOptions(side, requestOptionsOf(given)))
        }
        for (const [door, request] of Object.entries(arrived))
          t.strictSame(effective((request as StoreRequest).options), { [member]: value }, `${door}, ${op} with ${name}=${value}`)
      }
    }
  }
  await client.store.close()
})

t.test(
  'options: each value of each option → it survives the wire, passes the check of frames, and keeps reads apart',
  async t => {
    for (const { member, type, shares } of optionRows) {
      for (const value of valuesOf(type)) {
        const [options, what] = [{ [member]: value }, `${member}=${value}`]
        const arrived = decoded(bytesOf(options))
        t.strictSame(effective(arrived), options, what)
        t.ok(areOptions(arrived), what)
        t.equal(mayShareRead(options, noOptions), shares !== 'nothing', what)
        t.notOk(setsOnly()(options), what)
        t.ok(setsOnly(member)(options), what)
      }
      for (const wrong of [null, 256, -1, 1.5, 'other']) t.notOk(areOptions({ [member]: wrong }), `${member}=${wrong}`)
    }
  }
)

t.test('options: the wire form → the bytes of earlier releases; no options → one shared object', async t => {
  const released: readonly (readonly [QuorumOptions, readonly number[]])[] = [
    [{ sloppy: true, receipt: false }, [0]],
    [{ sloppy: false }, [2]],
    [{ receipt: true }, [4]],
    [{ level: 'one' }, [8]],
    [{ level: 'quorum' }, [16]],
    [{ level: 'all' }, [24]],
    [{ level: 'local_quorum' }, [32]],
    [{ level: 'each_quorum' }, [40]],
    [{ durability: 'committed' }, [64]],
    [{ durability: 'flushed' }, [128]],
    [{ replicas: 3, primaries: 2, durable: 1, receipt: true }, [5, 3, 2, 1]]
  ]
  for (const [options, bytes] of released) t.strictSame(bytesOf(options), bytes, JSON.stringify(options))
  t.throws(() => decoded([48]), /out of range/)
  t.throws(() => decoded([192]), /out of range/)
  t.equal(decoded(bytesOf(noOptions)), noOptions)
})
