import t from 'tap'
import { KeyvCarillon } from '../../../api/adapters/keyv.ts'
import { clientDefaults } from '../../../api/client/client-options.ts'
import { ClientProcess } from '../../../simulation/programs/client-process.ts'
import { ProgramWorld } from '../../../simulation/programs/program-world.ts'
import { settle } from '../../../simulation/programs/settling.ts'
import { rejectsWith } from '../../patterns.ts'

t.test('Keyv: the client is connected, but its host is frozen → a set costs one timeout, and the old value is gone', async t => {
  const world = new ProgramWorld({ seed: 1, hosts: 1, threads: 1 }, 'keyv')
  const program = new ClientProcess(world, 'site')
  const cache = new KeyvCarillon(program.store)
  world.cluster.start('h1')
  const script = async (): Promise<void> => {
    await settle(world, program)
    await world.insist('the first set', () => cache.set('page', 'old'))
    world.cluster.host('h1').pause()
    const startedMs = world.nowMs
    await rejectsWith(t, cache.set('page', 'new'), { code: 'timeout' })
    t.ok(world.nowMs - startedMs < 1.5 * clientDefaults.timeoutMs, `${world.nowMs - startedMs} ms`)
    world.cluster.host('h1').resume()
    await world.pause(10_000)
    t.equal(await cache.get('page'), undefined)
  }
  await world.run(script())
})
