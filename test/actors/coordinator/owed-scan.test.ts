import t from 'tap'
import { owedStartOf, owedTagOf } from '../../../model/repair/owed.ts'
import { CorruptRecord } from '../../../storage/record-store.ts'
import { CoordinatorRig, key } from './coordinator-rig.ts'

t.test(
  'owed scan: vnodes fail to read their pages → the next partition is asked at once, and each again a second later',
  async t => {
    const rig = new CoordinatorRig()
    const tag = owedTagOf('dc2')
    const scan = rig.store.scan.bind(rig.store)
    const asked: number[] = []
    rig.store.scan = (partition, after, ...rest) => {
      if (after !== owedStartOf(tag)) return scan(partition, after, ...rest)
      asked.push(partition)
      throw new CorruptRecord(key, 'its checksum is wrong')
    }
    for (const partition of [0, 2]) rig.shared.owed.kept(partition, tag, 0, false)
    rig.addDatacenter('dc2', 'h9')
    rig.run(500)
    t.same(asked, [0, 2])
    rig.run(1_000)
    t.same(asked, [0, 2, 0, 2])
  }
)
