import t from 'tap'
import { ClientProcess } from '../../../simulation/programs/client-process.ts'
import { ProgramWorld } from '../../../simulation/programs/program-world.ts'
import { settle } from '../../../simulation/programs/settling.ts'

t.test('simulated slowness: a disk, a late host, a line and a save each add their own virtual time', async t => {
  const world = new ProgramWorld({ seed: 1, hosts: 1, threads: 1, weather: {} }, 'b')
  const { cluster } = world
  const { network } = cluster
  const { disk } = cluster.machine('h1')
  const program = new ClientProcess(world, 'program')
  const bucket = program.store.bucket('b')
  let keys = 0
  const put = () =>
    bucket.putBytes(
      `k${++keys}`,
      new Uint8Array(8_000).map(() => program.dice.below(256)),
      { durability: 'flushed' }
    )
  const tenthsOf = async (call: () => Promise<unknown>): Promise<number> => {
    const beganMs = world.nowMs
    await call()
    return Math.round((world.nowMs - beganMs) / 100)
  }
  const hang = (ms: number): void => {
    disk.slowMs = Number.POSITIVE_INFINITY
    world.clock.after(ms, () => (disk.slowMs = 0))
  }
  const script = async (): Promise<void> => {
    cluster.start('h1')
    await settle(world, program)
    await put()
    disk.slowMs = 300
    t.equal(await tenthsOf(put), 3, 'a slow disk')
    hang(700)
    t.equal(await tenthsOf(put), 7, 'a disk that hangs for a while')
    network.setLate('h1', 200)
    t.equal(await tenthsOf(put), 2, 'a late host')
    network.setLate('h1', 0)
    network.narrow(['program'], ['h1'], 80_000)
    t.equal(await tenthsOf(() => Promise.all([put(), put(), put(), put()])), 4, 'four values queue for a line')
    hang(500)
    t.equal(await tenthsOf(() => bucket.configure({ ttl: 60 })), 5, 'the reply waits for the file')
  }
  await world.run(script())
})
