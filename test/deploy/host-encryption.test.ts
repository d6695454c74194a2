import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { readConfiguration } from '../../deploy/configuration/configuration.ts'
import { HostEncryption } from '../../deploy/disk/host-encryption.ts'
import { silentLog } from '../../runtime/log.ts'
import { silentMetrics } from '../../runtime/metrics/metrics.ts'
import { VirtualClock } from '../../runtime/time/virtual-clock.ts'
import { keyIdOf } from '../../storage/records/record-cipher.ts'

t.test('a new key while a data thread restarts → the table writer uses it only once the threads know it', async t => {
  const [old, fresh] = [Buffer.alloc(32, 1), Buffer.alloc(32, 2)]
  const data = t.testdir({ keys: old.toString('base64') })
  const given = { data, storageKeysFile: join(data, 'keys') }
  const { settings } = readConfiguration({ hostname: 'a', workingDirectory: data, given })
  const encryption = (await HostEncryption.open(settings, new VirtualClock(), silentLog, silentMetrics))!
  let areRunning = false
  encryption.follow({ useKeys: async () => (areRunning ? false : undefined) }, { renewDictionaries: () => true })
  await encryption.readNow()
  writeFileSync(given.storageKeysFile, `${fresh.toString('base64')} ${old.toString('base64')}`)
  await encryption.readNow()
  t.equal(encryption.cipher.current, keyIdOf(old))
  areRunning = true
  await encryption.readNow()
  t.equal(encryption.cipher.current, keyIdOf(fresh))
  await encryption.stop()
})
