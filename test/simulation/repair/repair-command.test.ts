import { Command } from 'commander'
import t from 'tap'
import { define } from '../../../cli/commands/repair.ts'
import { ClientProcess } from '../../../simulation/programs/client-process.ts'
import { ProgramWorld } from '../../../simulation/programs/program-world.ts'
import { settle } from '../../../simulation/programs/settling.ts'
import { TestCluster } from '../../cli/test-cluster.ts'
import { TestTerminal } from '../../cli/test-terminal.ts'

const pairs = 80

/** Two hosts, which each take 80 s to scan their data. */
async function sceneOf(world: ProgramWorld) {
  for (const host of world.hosts) world.cluster.start(host)
  const program = new ClientProcess(world, 'program')
  await settle(world, program)
  program.core.setView(await program.ringOf('h1'))
  const { store } = program
  for (let at = 0; at < pairs; at++) await store.bucket('b').put(`k${at}`, at)
  // The first comparison is over by then.
  await world.pause(30_000)
  const requests: string[] = []
  const admin = (name: 'work' | 'repair') => (requests.push(name), store.admin(name, {}))
  /** @returns its lines of progress */
  const repair = async () => {
    const terminal = Object.assign(new TestTerminal(Object.assign(new TestCluster(), { admin })), { clock: world.clock })
    const command = new Command()
    define(command, terminal)
    await command.parseAsync(['--wait', '--within', '900'], { from: 'user' })
    return terminal.err
  }
  return { store, requests, repair }
}

async function play(script: (world: ProgramWorld, scene: Awaited<ReturnType<typeof sceneOf>>) => Promise<void>): Promise<void> {
  const world = new ProgramWorld({ seed: 1, hosts: 2, threads: 1, scanRecordMs: 1_000 }, 'b')
  await world.run(sceneOf(world).then(scene => script(world, scene)))
}

await t.test('repair --wait: slow scans → it asks once, says that it waits for the check of trees, and succeeds', t =>
  play(async (_, { requests, repair }) => {
    t.match(await repair(), /\d of 8 partitions compared, \d waiting for Merkle tree verification/)
    t.equal(requests.lastIndexOf('repair'), 0)
  })
)

await t.test(
  'repair --wait: a full disk refuses a record → it fails, and the partition counts as uncompared until there is room',
  t =>
    play(async (world, { store, repair }) => {
      const uncomparedMs = async () =>
        Math.max(...(await store.admin('checkup', {})).hosts.flatMap(host => host.uncompared!.map(({ ms }) => ms)))
      const { disk } = world.cluster.machine('h2')
      disk.full = true
      await world.insist('a write', () => store.bucket('b').put('late', 1, { w: 1 }))
      const writtenMs = world.nowMs
      t.match(await repair().catch(String), /could not be repaired/)
      const failedMs = world.nowMs
      t.ok((await uncomparedMs()) >= failedMs - writtenMs)
      disk.full = false
      await repair()
      t.ok((await uncomparedMs()) <= world.nowMs - failedMs)
    })
)
