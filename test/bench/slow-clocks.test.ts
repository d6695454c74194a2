import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { NatsRequester } from '../../bench/peers/nats-requester.ts'
import { slowClocks, startShape } from '../../bench/scale/shaped-cluster.ts'
import { until } from '../../bench/targets/waiting.ts'

const linuxOnly = { skip: process.platform !== 'linux' && 'needs Linux' }

t.test('slow clocks: a real host at a third of the pace → a value with a TTL of one second lasts three', linuxOnly, async t => {
  const data = mkdtempSync(join(tmpdir(), 'carillon-slow-'))
  t.teardown(() => rmSync(data, { recursive: true, force: true }))
  const setting = { isQuick: true, pairs: 0, seconds: 0, rounds: 0, data, atEnd: (end: () => Promise<void>) => t.teardown(end) }
  const cluster = await startShape({ system: 'Carillon', hosts: 1, threads: 1, clusters: 1 }, setting, slowClocks(3))
  const requester = await NatsRequester.connect({ servers: cluster.site.doors.map(door => door.nats) })
  t.teardown(() => requester.close())

  const fromMs = performance.now()
  await requester.request('carillon.kv.set.b.key', Buffer.from('value'), 'Carillon-TTL: 1\r\n')
  const isGone = async () => (await requester.request('carillon.kv.get.b.key', Buffer.alloc(0))).head.includes('Code: 404')
  await until('the value has expired', isGone)
  // A slow machine can only make this longer.
  t.ok(performance.now() - fromMs > 2_900)
})
