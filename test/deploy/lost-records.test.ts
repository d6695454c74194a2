import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { LostRecords } from '../../deploy/disk/lost-records.ts'
import { keyOfText } from '../../model/key.ts'
import { temporaryDirectory } from '../cluster/cluster-rig.ts'

t.test('lost records: the file as 0.6.0 stores it → the loss is reported once, and a further key is added alike', async t => {
  const data = temporaryDirectory(t)
  const path = join(data, 'lost-records')
  const stored = '{"bucket":"b","key":"k1","key_base64":"azE="}\n'
  writeFileSync(path, stored)
  const warnings: string[] = []
  const lost = new LostRecords(data, text => void warnings.push(text))
  t.same([lost.hasAny, warnings.length], [true, 1])
  lost.add(keyOfText('b', 'k2'))
  t.same([readFileSync(path, 'utf8'), warnings.length], [`${stored}{"bucket":"b","key":"k2","key_base64":"azI="}\n`, 1])
})
