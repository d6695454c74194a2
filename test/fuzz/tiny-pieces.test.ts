// test: own process
import { IncomingMessage } from 'node:http'
import { Socket } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import t from 'tap'
import type { HttpRequest } from '../../api/http/exchange.ts'
import { readBytes } from '../../api/http/request-body.ts'
import type { HttpSettings } from '../../api/http/settings.ts'
import type { ThreadAddress } from '../../bus/bus.ts'
import { ByteReader } from '../../cli/dumps/byte-reader.ts'
import { etcdParts } from '../../cli/dumps/etcd/etcd-replies.ts'
import { pairTexts } from '../../cli/pairs/pair-texts.ts'
import { packetBytes, PacketReader } from '../../deploy/embedded/packets.ts'
import { collectBytes } from '../../model/collected-bytes.ts'

setFlagsFromString('--expose-gc')
const collect = runInNewContext('gc') as () => void

type Pieces = AsyncIterable<Buffer>

const pair = JSON.stringify({ key: 'a', value: 'v'.repeat(1_000) })
const bytesMax = 10_000

async function httpBody(pieces: Pieces): Promise<unknown> {
  const payload = new IncomingMessage(new Socket())
  const body = new Promise(resolve => readBytes({ headers: {} } as HttpRequest, payload, bytesMax, {} as HttpSettings, resolve))
  for await (const piece of pieces) payload.emit('data', piece)
  payload.emit('end')
  return body
}

async function firstFrame(pieces: Pieces): Promise<unknown> {
  const reader = new PacketReader()
  for await (const piece of pieces) for (const packet of reader.read(piece)) if (packet.kind === 'frame') return packet.bytes
  return undefined
}

const firstPair = async (pieces: Pieces): Promise<unknown> => (await pairTexts(pieces, bytesMax).next()).value.bytes
const packet = packetBytes({ kind: 'frame', flush: 0, thread: 'a.b' as ThreadAddress, bytes: Buffer.from(pair) })

const readers: [name: string, input: string | Buffer, read: (pieces: Pieces) => Promise<unknown>][] = [
  ['an HTTP body', pair, httpBody],
  ['a packet of an embedded store', packet, firstFrame],
  ['a line of NDJSON', pair, firstPair],
  ['an element of a JSON array', `[\n${pair}]`, firstPair],
  ['a reply of etcd', `{"kvs":[${pair}]}`, async pieces => (await etcdParts(pieces, bytesMax).next()).value.text],
  ['a value of a binary dump', pair, pieces => new ByteReader(pieces).take(pair.length)],
  ['a whole stream', pair, pieces => collectBytes(pieces, bytesMax)]
]

for (const [name, input, read] of readers)
  t.test(`${name} in pieces of one byte → read whole, and fewer than 10 of 1,000 pieces stay in memory`, async t => {
    const given: WeakRef<ArrayBufferLike>[] = []
    let kept = Infinity
    async function* pieces(): Pieces {
      for (const byte of Buffer.from(input)) {
        const piece = Buffer.alloc(1, byte)
        if (given.push(new WeakRef(piece.buffer)) === 1_000) {
          // A weak reference holds its target until the end of the turn.
          await setImmediate()
          collect()
          kept = given.filter(each => each.deref() !== undefined).length
        }
        yield piece
      }
    }
    t.equal(String(await read(pieces())), pair)
    t.ok(kept < 10, `${kept} pieces`)
  })
