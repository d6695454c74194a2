import t from 'tap'
import { keyOfText } from '../../model/key.ts'
import { openTableForWriting, tablePrefix, tableRecord } from '../../storage/table/table.ts'

t.test('table: a record is replaced after a snapshot was taken → a read from that snapshot finds the old one', async t => {
  const table = openTableForWriting(t.testdir())
  const key = keyOfText('b', 'k')
  await table.put(tablePrefix(7) + key, Buffer.from('old'))
  const transaction = table.useReadTransaction()
  try {
    await table.put(tablePrefix(7) + key, Buffer.from('new'))
    t.equal(tableRecord(table, 7, key)?.toString(), 'new')
    t.equal(tableRecord(table, 7, key, { transaction })?.toString(), 'old')
  } finally {
    transaction.done()
    await table.close()
  }
})
