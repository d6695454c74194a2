import { pathToFileURL } from 'node:url'
import type { connect } from '../../api/client/client.ts'
import { clientSettings } from '../../api/client/client-options.ts'
import type { Store } from '../../api/client/store.ts'
import type { openStore } from '../../deploy/embedded/open-store.ts'
import { openDoor } from '../peers/carillon-doors.ts'
import { codeOf } from '../peers/recorder.ts'
import { Bursts, bytesOf, type Connection, type Shape, type Value } from './bursts.ts'
import type { Case } from './plan.ts'

/* The caller of one build. It has a process of its own, so that it can load that build's client or store, and count their CPU. */

export interface Opening extends Case {
  /** Path of the build's `carillon.js`. */
  readonly program: string
  readonly seed: number
  readonly bucketName: string
  /** The directory of an embedded store. */
  readonly data: string
  /** The hosts, of which the first gets all plain NATS and HTTP requests. An embedded store has none. */
  readonly hosts: readonly { readonly name: string; readonly nats: string; readonly http: string }[]
}

export interface Turn {
  readonly burstsMs: readonly number[]
  /** The code of each failure. */
  readonly failures: readonly string[]
}

export type CallerOrder =
  /** The reply is empty. */
  | { readonly kind: 'open'; readonly opening: Opening }
  /** The reply is a `Turn`. */
  | { readonly kind: 'turn'; readonly shape: Shape; readonly count: number }
  /** The reply is the text of an embedded store's metrics. */
  | { readonly kind: 'metrics' }

interface Library {
  readonly connect: typeof connect
  readonly openStore: typeof openStore
}

let bursts: Bursts
let store: Store

async function connectPlainly(door: 'nats' | 'http', { hosts, bucket, bucketName, values }: Opening): Promise<Connection> {
  const { get, put } = await openDoor(door, {
    login: clientSettings({ servers: hosts[0]!.nats }),
    host: hosts[0]!,
    bucket: bucketName,
    reads: undefined,
    writes: undefined,
    contexts: undefined,
    isSet: bucket === 'plain',
    contentType: values === 'json' ? 'application/json' : undefined
  })
  return { get, put: (key, value) => put(key, bytesOf(value)) }
}

async function connectLibrary({ program, door, data, hosts, bucket, bucketName }: Opening): Promise<Connection> {
  const library = (await import(new URL('../index.js', pathToFileURL(program)).href)) as Library
  store = await (door === 'embedded' ? library.openStore({ data }) : library.connect({ servers: hosts.map(({ nats }) => nats) }))
  if (door === 'embedded' && bucket !== 'plain')
    await store.admin('bucket-set', { bucket: bucketName, properties: { resolver: bucket } })
  const pairs = store.bucket<Value>(bucketName)
  return {
    get: async key => (await pairs.get(key))?.value,
    put: bucket === 'plain' ? (key, value) => pairs.set(key, value) : (key, value) => pairs.put(key, value)
  }
}

async function takeTurn(shape: Shape, count: number): Promise<Turn> {
  const burstsMs: number[] = []
  const failures: string[] = []
  while (burstsMs.length < count) {
    const { ms, errors } = await bursts.send(shape)
    burstsMs.push(ms)
    failures.push(...errors.map(codeOf))
  }
  return { burstsMs, failures }
}

async function follow(order: CallerOrder): Promise<unknown> {
  if (order.kind === 'turn') return await takeTurn(order.shape, order.count)
  if (order.kind === 'metrics') return await store.admin('metrics')
  const { opening } = order
  const { door } = opening
  const connection = await (door === 'nats' || door === 'http' ? connectPlainly(door, opening) : connectLibrary(opening))
  bursts = new Bursts(connection, opening, opening.seed)
  return {}
}

process.on('message', (order: CallerOrder) => void follow(order).then(reply => process.send!(reply)))
process.on('disconnect', () => process.exit())
process.send!({})
