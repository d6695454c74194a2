// test: slow, seconds 300
import t from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import { copyPartitions, partsOfName } from '../../storage/packing/dictionary-copies.ts'
import { RecordCipher } from '../../storage/records/record-cipher.ts'
import { RecordRenewal } from '../../storage/records/record-renewal.ts'
import { PackingRig, shapes } from './packing-rig.ts'

for (const seed of [1, 2, 3, 4]) {
  const isEncrypted = seed % 2 === 0
  const divides = seed > 2
  await t.test(
    `packing, seed ${seed}${isEncrypted ? ', encrypted' : ''}${divides ? ', divided' : ''}: events in random order → the table equals its model`,
    async t => {
      let secret = Buffer.alloc(32)
      const cipher = isEncrypted ? new RecordCipher([secret]) : undefined
      const rig = await new PackingRig(t, cipher, seed).open()
      const { random, harness } = rig
      const pick = <T>(all: readonly T[]): T => all[random.below(all.length)]!
      const write = () => rig.write(pick(['a', 'ab']), random.below(400), 1_100, pick(Object.values(shapes)))
      const repack = (isOn: boolean, progress: (share: number) => void = () => {}) =>
        rig.writer.repack(isOn, progress, order => harness.tell(order))
      const kill = () => harness.kill().then(() => rig.open())
      const events: Record<string, () => Promise<unknown>> = {
        write,
        kill: () => write().then(kill),
        compact: () =>
          Promise.all([
            harness.compact({
              part: divides ? random.below(3) : undefined,
              stalled: why => t.fail(why.detail),
              roundBytes: 50_000,
              reached: point => point === 'round' && rig.fill('a', random.below(900), 50, shapes.ticket)
            }),
            write()
          ]),
        pack: () => Promise.all([repack(true), write()]),
        async 'kill while unpacking'() {
          await new Promise<void>(halfway => void repack(false, share => share > 0 && halfway()).then(halfway, halfway))
          await kill()
          t.strictSame(await rig.differences(), [])
          await repack(true)
        },
        async drop() {
          await rig.erase(rig.keysOf('a'))
          t.notOk((await rig.dictionaries()).some(name => partsOfName(name).bucket === 'a'))
          await rig.write('a', 0, 1_100, shapes.reading)
        },
        async damage() {
          const [names, before] = [await rig.dictionaries(), rig.repairs]
          for (const name of names) await harness.corrupt(pick(copyPartitions), name)
          await kill()
          t.equal(rig.repairs - before, names.length)
        },
        async rotate() {
          if (cipher === undefined) return
          const old = secret
          secret = Buffer.alloc(32, old[0]! + 1)
          cipher.renew([secret, old])
          const renewal = new RecordRenewal(rig.store, 1, async slice => slice())
          renewal.begin()
          await until('the rotation ends', () => rig.writer.renewDictionaries() && renewal.isDone)
          cipher.renew([secret])
          await kill()
        }
      }
      for (const bucket of ['a', 'ab', 'ab']) await rig.fill(bucket, 0, 1_100, shapes.ticket)
      if (divides) await Promise.all([harness.divide(3), write()])
      let withPacked = 0
      for (const left = [...Object.keys(events), ...Object.keys(events)]; left.length > 0; ) {
        const [name] = left.splice(random.below(left.length), 1)
        await events[name!]!()
        t.strictSame(await rig.differences(), [], `after ${name}`)
        if ((await rig.stored()).packed > 0) withPacked++
      }
      t.ok(withPacked > 8, 'most events met packed records')
      await Promise.all([repack(false), write()])
      t.strictSame([await rig.differences(), await rig.dictionaries(), rig.isVersionRaised], [[], [], false])
    }
  )
}
