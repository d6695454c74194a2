import { readFileSync } from 'node:fs'
import t from 'tap'
import { peers } from '../../../bench/peers/all-peers.ts'
import { natsServerPath } from '../../../bench/peers/nats-kv.ts'
import { programVersion } from '../../../bench/peers/program.ts'
import { rejectsWith } from '../../patterns.ts'

const setting = { keys: 10, valueBytes: 100 }
const version = await programVersion(await natsServerPath())

if (version.startsWith('2.9.'))
  t.test(
    'nats-kv-flushed: nats-server 2.9 → counts as not installed, and the reason names the version that it needs',
    async t => {
      await rejectsWith(t, peers['nats-kv-flushed'](setting), {
        name: 'PeerMissing',
        message: /is nats-server 2\.9\..*needs 2\.10/
      })
    }
  )
else
  for (const name of ['nats-kv', 'nats-kv-flushed'] as const) {
    const skip = process.platform !== 'linux' && 'needs Linux'
    t.test(`${name}: a current nats-server → takes puts, and its servers flush only if the name says so`, { skip }, async t => {
      const target = await peers[name](setting)
      t.teardown(() => target.close())
      t.equal(target.name, name)
      await target.prepare!('key', Buffer.from('value'))
      const files = (await target.processes()).map(({ pid }) => readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0')[2]!)
      const flushing = files.filter(file => readFileSync(file, 'utf8').includes('sync_interval: always'))
      t.equal(flushing.length, name === 'nats-kv' ? 0 : 3)
    })
  }
