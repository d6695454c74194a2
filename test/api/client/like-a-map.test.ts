// test: slow, seconds 300
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import t from 'tap'
import { testStore } from '../../../deploy/testing/test-store.ts'
import { openStore } from '../../../index.ts'
import { temporaryDirectory } from '../../cluster/cluster-rig.ts'
import { mapContract } from './map-contract.ts'

// test/cluster/doors/doors.test.ts runs the same on three hosts.

const timeoutMs = 60_000

t.test('testStore → like a Map', async t => {
  const store = await testStore()
  t.teardown(() => store.close())
  await mapContract(t, store, 3)
})

t.test('openStore → like a Map', async t => {
  const store = await openStore({ data: temporaryDirectory(t), timeoutMs })
  t.teardown(() => store.close())
  await mapContract(t, store, 1)
})

t.test('a shared store that another process holds → like a Map', async t => {
  const options = { data: temporaryDirectory(t), shared: true, timeoutMs }
  const program = `import { openStore } from '${new URL('../../../index.js', import.meta.url).href}'
    const store = await openStore(${JSON.stringify(options)})
    process.stdin.resume().on('end', () => store.close())
    console.log('open')`
  const holder = spawn(process.execPath, ['--input-type=module', '-e', program], { stdio: ['pipe', 'pipe', 'inherit'] })
  const ended = once(holder, 'exit')
  t.teardown(async () => {
    holder.stdin.end()
    await ended
  })
  await Promise.race([once(holder.stdout, 'data'), ended])
  const store = await openStore(options)
  t.teardown(() => store.close())
  await mapContract(t, store, 1)
  t.strictSame([holder.exitCode, holder.signalCode], [null, null], 'the other process has held it throughout')
})
