// test: own process, seconds 400
import t from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { connect } from '../../../api/client/client.ts'
import { fits, including } from '../../patterns.ts'
import { RecoverySite } from '../storage/recovery-site.ts'

t.test('healing: a frozen host is replaced, and wakes up → its process joins again, and deleted keys stay deleted', async t => {
  const site = await RecoverySite.start(t, 0)
  site.variables['CARILLON_HEAL_AFTER_MS'] = '3000'
  await site.found(3)
  const store = await connect({ servers: site.servers.split(',').slice(1) })
  t.teardown(() => store.close())
  const bucket = store.bucket<string>('notes')
  const keys = Array.from({ length: 40 }, (_, at) => `k${at}`)
  const timeoutMs = 30_000
  await Promise.all(keys.map(key => bucket.set(key, key, { w: 3, timeoutMs })))
  await site.whileFrozen(1, async () => {
    // Only hosts that are really new wait for a plan.
    await site.launch(4, '--newcomers wait')
    await site.allUp()
    // The client was idle, and may try the frozen host first.
    const deletes = () => Promise.allSettled(keys.slice(20).map(key => bucket.delete(key)))
    await until('the keys are deleted', async () => (await deletes()).every(({ status }) => status === 'fulfilled'), 60_000)
  })
  await site.untilLogged(1, 'its old data has been set aside')
  await site.allUp()
  const found = await Promise.all(keys.map(key => bucket.get(key, { r: 3, timeoutMs })))
  t.same(
    found.flatMap(entry => entry?.value ?? []),
    keys.slice(0, 20)
  )
})

t.test('no healing: a newcomer is joining while a host is dead → log, readyz and status give a command that works', async t => {
  const site = await RecoverySite.start(t, 3)
  await site.kill(2)
  await site.launch(4)
  const command = 'carillon replace host-2 host-4 --commit'
  await site.untilLogged(4, command)
  fits(t, await site.run('carillon status --json'), including(command))
  fits(t, await (await fetch(`http://127.0.0.1:${site.httpPorts.at(-1)}/readyz`)).text(), including(command))
  await site.run(command)
  await site.allUp()

  // This time the newcomer joins by a plan.
  await site.kill(3)
  await site.launch(5, '--newcomers wait')
  for (const words of ['join host-5', 'commit']) await site.run(`carillon ${words}`)
  const commands = ['carillon abort', 'carillon replace host-3 host-5 --commit']
  await site.untilLogged(5, commands.join(' && '))
  for (const each of commands) await site.run(each)
  await site.allUp()
})
