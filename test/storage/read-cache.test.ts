import t from 'tap'
import { type Key, keyOfText, positionOf } from '../../model/key.ts'
import { SeededRandom } from '../../runtime/random.ts'
import { ReadCache, ReadCacheWriter } from '../../storage/read-cache.ts'
import type { Durability } from '../../storage/record-store.ts'
import { LmdbHarness } from './lmdb-harness.ts'

const textOf = (record: Uint8Array | undefined): string | undefined => record && Buffer.from(record).toString()
const key = keyOfText('b', 'k')

t.test(
  'read cache: random entries, removals and new writers in a small ring → a read has the latest record, or none',
  async t => {
    const memory = new SharedArrayBuffer(4_099)
    const [reader, dice, model] = [new ReadCache(memory), new SeededRandom(1), new Map<Key, string>()]
    let writer = new ReadCacheWriter(memory)
    const anyKey = (): Key => keyOfText('b', `${dice.below(200)}`)
    const wrong: number[] = []
    for (let turn = 0; turn < 50_000; turn++) {
      const [written, read, text] = [anyKey(), anyKey(), `${turn}`.repeat(dice.below(turn % 2_000 < 1_000 ? 2 : 60))]
      writer.remove(written)
      model.delete(written)
      if (dice.below(4) > 0) writer.publish(written, Buffer.from(model.set(written, text).get(written)!))
      if (textOf(reader.read(written)) !== model.get(written)) wrong.push(turn)
      if (![undefined, model.get(read)].includes(textOf(reader.read(read)))) wrong.push(turn)
      if (turn % 7_000 > 0) continue
      reader.clear()
      model.clear()
      writer = new ReadCacheWriter(memory)
    }
    t.same(wrong, [])
    for (const each of model.keys()) writer.remove(each)
    t.equal(reader.figure('bytes'), 0)
  }
)

t.test('read cache: an entry is overwritten while it is copied → a miss', async t => {
  const writer = new ReadCacheWriter(new SharedArrayBuffer(4_096))
  class Overtaken extends ReadCache {
    protected override isOf(wanted: Key, at: number): boolean {
      const isSame = super.isOf(wanted, at)
      for (let other = 0; other < 40; other++) writer.publish(keyOfText('b', `${other}`), Buffer.alloc(100))
      return isSame
    }
  }
  writer.publish(key, Buffer.alloc(100, 1))
  t.equal(new Overtaken(writer.memory).read(key), undefined)
})

t.test('read cache: two keys with one hash → neither is taken for the other', async t => {
  const [byHash, dice] = [new Map<number, Key>(), new SeededRandom(1)]
  let second = key
  for (; !byHash.has(positionOf(second)); second = keyOfText('b', `${byHash.size} ${dice.next()}`))
    byHash.set(positionOf(second), second)
  const first = byHash.get(positionOf(second))!
  const cache = new ReadCacheWriter(new SharedArrayBuffer(4_096))
  cache.publish(first, Buffer.from('first'))
  t.same([cache.read(second), cache.remove(second)], [undefined, false])
  cache.publish(second, Buffer.from('second'))
  t.same([cache.read(first), textOf(cache.read(second))], [undefined, 'second'])
})

t.test('read cache: the store writes a cached key → it returns only with the latest record, once that has settled', async t => {
  const readCache = new ReadCacheWriter(new SharedArrayBuffer(4_096))
  const harness = new LmdbHarness({ readCache })
  t.teardown(() => harness.end())
  const store = await harness.open()
  const write = (text: string, durability: Durability = 'flushed') =>
    new Promise(settled => store.write(0, key, Buffer.from(text), durability, { settled }))
  const after = async (change: () => Promise<unknown>): Promise<string | undefined> => {
    readCache.publish(key, store.read(0, key))
    const changing = change()
    t.equal(readCache.read(key), undefined)
    await changing
    return textOf(readCache.read(key))
  }
  t.equal(await after(() => write('a')), 'a')
  t.equal(await after(() => new Promise(settled => store.erase(0, key, { settled }))), '')
  t.equal(await after(() => Promise.all([write('b'), write('c', 'committed')])), undefined, 'a later write settles first')
  t.equal(await after(() => Promise.all([write('d'), Promise.resolve(readCache.clear())])), undefined, 'a clear meanwhile')
  harness.setFull(true)
  t.equal(await after(() => write('e')), undefined, 'a refused write')
})
