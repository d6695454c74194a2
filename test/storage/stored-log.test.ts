import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import t, { type Test } from 'tap'
import { logDirectory, openTableForWriting } from '../../storage/table/table.ts'
import { scanAll } from '../contract/store-harness.ts'
import { LmdbHarness } from './lmdb-harness.ts'

/** The marks of step 3, and two segments that were copied from memory: one with the keys a and b, the other with c and d. */
const files = {
  '0000000000-65534-000000000000.spare': '',
  '0000000000-65534-000000000003.spare': '',
  '0000000001-00000-000000000001.log':
    'Q1JMRwEAAAABAAAAAAAAAAAA8D8pps3zAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAEJUQ0hkUiYaMgAAAEAAAIAAAQADAA0AAABi' +
    'AGEBADRmx4x2YWx1ZSBhAAEAAwANAAAAYgBiAQA0c7fpdmFsdWUgYkJUQ0g3mmqvAAAAAIIAAIBCVENIN5pqrwAAAACCAACA',
  '0000000001-00000-000000000002.log':
    'Q1JMRwEAAAABAAAAAAAAAAAAAEA5K8snAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAEJUQ0iURxaqMgAAAEAAAIAAAQADAA0AAABi' +
    'AGMBAEcyimJ2YWx1ZSBjAAEAAwANAAAAYgBkAQA5PJuvdmFsdWUgZEJUQ0iqGjyQAAAAAIIAAIBCVENIqho8kAAAAACCAACA'
}

/** Opens these files beside a table that has only a position. @returns the values that the log has added */
async function recovered(t: Test, position: string): Promise<string[]> {
  const harness = new LmdbHarness({ generation: 2 }, undefined, { generation: 2 })
  t.teardown(() => harness.end())
  const table = openTableForWriting(harness.directory)
  const bytes = Buffer.from(`0000${position}`)
  bytes.writeUInt32LE(crc32(position))
  await table.put('\xff\xff\xff\xff', bytes)
  await table.close()
  const log = logDirectory(harness.directory)
  mkdirSync(log, { recursive: true })
  for (const [name, content] of Object.entries(files)) writeFileSync(join(log, name), content, 'base64')
  return scanAll(await harness.open(), 1, 100).map(([, value]) => value)
}

const begun = '"step":3,"generation":1,"numbers":{"0":1},"last":{"name":{"generation":1,"thread":0,"number":1}'
const all = ['value a', 'value b', 'value c', 'value d']

t.test('stored log: a position of 0.5.0, which names no segment as done → both are applied', async t => {
  t.same(await recovered(t, `{${begun},"entries":2,"isDone":true}}`), all)
})

t.test('stored log: a position of 0.6.0 names the first segment as done → only the second is applied', async t => {
  t.same(await recovered(t, `{${begun},"entries":2,"isDone":true},"done":{"0":1}}`), all.slice(2))
})

t.test('stored log: a copy of 0.6.0 has fewer entries than the segment that was begun → its end marks excuse that', async t => {
  t.same(await recovered(t, `{${begun},"entries":5,"isDone":false},"done":{}}`), all)
})
