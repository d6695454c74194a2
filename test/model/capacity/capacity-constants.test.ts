import { readFileSync } from 'node:fs'
import t from 'tap'
import { capacityConstants as known } from '../../../model/capacity/capacity-constants.ts'
import { tablePages } from '../../../model/capacity/table-pages.ts'
import { limits } from '../../../model/limits.ts'
import { encodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { recordHeaderBytes } from '../../../storage/records/record.ts'

const valueBytes = 100

function recordBytes(replicas: number, counter: number): number {
  const ids = [0x9abcdef0, 0xabcdef01, 0xdcba9876].slice(0, replicas).map(uid => uid * 2 ** 20 + 3)
  const version = {
    vnode: ids[0]!,
    counter,
    value: new Uint8Array(valueBytes),
    contentType: 'application/octet-stream',
    modifiedMs: 1,
    expiresMs: 0,
    tombstone: false
  }
  const vector = ids.flatMap(id => [id, counter])
  return recordHeaderBytes + encodeSiblings({ context: { vector, cloud: [] }, versions: [version] }).length
}

t.test('capacity: counters up to 3,000,000 → the estimated record size matches what the codec writes', async t => {
  for (const counter of [100, 5_000, 300_000, 3_000_000]) {
    const first = recordBytes(1, counter) - valueBytes
    t.ok(Math.abs(first - known.recordBytes.value) <= 4, `${first} B with counters of ${counter}`)
    const each = (recordBytes(3, counter) - recordBytes(1, counter)) / 2
    t.ok(each <= known.vectorEntryBytes.value && each >= 0.6 * known.vectorEntryBytes.value, `${each} B per vector entry`)
  }
})

t.test('capacity: each constant equals the value in the code that it describes', async t => {
  t.equal(known.segmentBytes.value, limits.logSegmentBytes)
  t.equal(known.hotCacheBytesMin.value, limits.hotCacheBytesDefault)
  t.equal(known.memoryTableBytesMax.value, limits.memoryTableBytesMax)
  t.equal(known.youngHeapBytes.value, (limits.youngHeapMbMax * 2 ** 20 * 2) / 3)
})

t.test('capacity: pairs of 100 bytes → within 15 % of the leaf pages measured in docs/internals/storage.md', async t => {
  const perPair = (order: 'any' | 'ascending'): number =>
    (tablePages(1e6, 24, 139, order, 0, 0).used * known.pageBytes.value) / 1e6
  for (const [order, measured] of [
    ['ascending', 187],
    ['any', 263]
  ] as const)
    t.ok(Math.abs(perPair(order) / measured - 1) < 0.15, `${order}: ${perPair(order).toFixed(0)} B, measured ${measured}`)
})

/** The cells of all table rows in a section of docs/performance.md. */
function publishedRows(heading: string): string[][] {
  const sections = readFileSync('docs/performance.md', 'utf8').split(/^## /m)
  const lines = sections.find(section => section.startsWith(`${heading}\n`))!.split('\n')
  return lines
    .filter(line => line.startsWith('| '))
    .map(line =>
      line
        .split('|')
        .slice(1, -1)
        .map(cell => cell.replaceAll('*', '').trim())
    )
}

t.test('capacity: the CPU of a put and a get → exceeds that of docs/performance.md by what docs/capacity.md says', async t => {
  const [head = [], first = []] = publishedRows('Figures')
  const [getUs, putUs] = first[head.findIndex(name => name.includes('CPU'))]!.split(' / ').map(Number)
  const times = [known.getUs.value / getUs!, known.putUs.value / putUs!]
  const [least, most] = [Math.min(...times), Math.max(...times)]
  t.ok(least >= 1, `${least} times`)
  t.match(readFileSync('docs/capacity.md', 'utf8'), `takes ${Math.round(least)} to ${Math.round(most)} times as much CPU time`)
})

t.test('capacity: every constant names its source', async t => {
  for (const [name, { what, where, value }] of Object.entries(known))
    t.ok(what.length > 5 && where.length > 5 && Number.isFinite(value), name)
})
