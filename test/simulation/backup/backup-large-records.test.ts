import { createHash } from 'node:crypto'
import t from 'tap'
import { keyOfText, partitionOf, positionOf } from '../../../model/key.ts'
import { live } from '../../../model/versions/siblings.ts'
import { decodeSiblings, decodeSiblingsOrEmpty, encodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { Admin } from '../../../ops/admin.ts'
import { adminAnswer } from '../../../ops/admin-requests.ts'
import { CutRequests } from '../../../ops/backup/cut-requests.ts'
import { receiveRecord, sendRecord } from '../../../ops/backup/record-pieces.ts'
import { fits, rejectsWith } from '../../patterns.ts'
import { backupDirectory } from './backup-rig.ts'
import { crashesOf } from '../repair/exchange-cluster.ts'
import { namesIn, Site } from './restore-site.ts'

const key = keyOfText('files', 'k1-large')
const partition = partitionOf(positionOf(key), 8)

function digestsIn({ client }: Site): string[] {
  const reply = client.get('h1', key, { level: 'all' })
  const versions = live(decodeSiblingsOrEmpty(reply?.kind === 'got' ? reply.siblings : new Uint8Array(0)))
  return versions.map(({ value }) => createHash('sha1').update(value).digest('hex')).sort()
}

t.test('a record has three siblings of 450 KB, as a merge of replicas may leave', async t => {
  const [source, target, directory] = [new Site(481), new Site(482), backupDirectory(t)]
  for (const name of [...namesIn('files'), 'files/k1-large', 'files/k1-large', 'files/k1-large']) source.put(name, '1')
  source.cluster.clock.advance(1_000)
  const small = decodeSiblings(source.cluster.machine('h1').disk.pairs(partition)!.get(key)!)
  const versions = small.versions.map((version, at) => ({ ...version, value: Buffer.alloc(450_000, `value ${at}`) }))
  const record = encodeSiblings({ ...small, versions })
  source.restart(name => {
    const { disk } = source.cluster.machine(name)
    disk.write([{ partition, key, record }])
    disk.flush()
  })
  const digests = digestsIn(source)
  t.equal(new Set(digests).size, 3)
  const cut = await source.operator.backUp(directory)

  await t.test('its first piece expires during a restore → it is sent again, and arrives whole', async t => {
    let pieces = 0
    target.operator.before = name => {
      if (name === 'restore-piece' && ++pieces === 2) target.cluster.clock.advance(301_000)
    }
    fits(t, await target.operator.restore(directory, cut, { inFlightMax: 1 }), { new: 25, failed: 0 })
    t.same([pieces, digestsIn(target)], [6, digests])
  })

  await t.test('it was overwritten or deleted → a mirror, or a restore as new, brings all siblings back', async t => {
    target.put('files/k1-large', '2', { mode: 'set' })
    fits(t, await target.operator.restore(directory, cut, { isMirror: true }), { replaced: 1, failed: 0 })
    t.same(digestsIn(target), digests)
    target.purge(['files/k1-large'])
    for (const minted of [1, 0]) fits(t, await target.operator.restore(directory, cut, { asNew: true }), { minted, failed: 0 })
    t.same([digestsIn(target), crashesOf(target.cluster)], [digests, []])
  })

  await t.test('each request goes to another host → pages have the record, or name it if they take no pieces', async t => {
    const { operator } = source
    let asked = 0
    const requests = new CutRequests({
      async admin(name, request) {
        const admin = new Admin({ core: operator.core, host: `h${1 + (asked++ % 3)}` })
        const reply = await operator.during(adminAnswer(admin, name, Buffer.from(JSON.stringify(request))))
        t.ok(reply.length < 1_000_000)
        return JSON.parse(reply) as unknown
      }
    })
    const { epoch } = await requests.open(partition)
    const after = keyOfText('files', 'k1')
    const wanted = { partition, epoch, after, from: ['h1'], hints: [], owing: [], bucket: undefined, pairsMax: 64 }
    t.same((await requests.page(wanted)).oversized, [key])
    t.equal(Buffer.compare((await requests.page({ pieces: true, ...wanted })).pairs[0]!.record, record), 0)
  })

  await t.test('a host returns other pieces → the record is refused', async t => {
    const sent = await sendRecord(record, async () => ['h1', 1])
    await rejectsWith(
      t,
      receiveRecord(sent, async () => record.subarray(0, 10)),
      { code: 'unavailable' }
    )
  })
})
