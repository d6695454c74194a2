import t from 'tap'
import { MembershipCluster } from '../../../simulation/cluster/membership-cluster.ts'
import { crashesOf } from '../repair/exchange-cluster.ts'
import { PlansRig } from '../moves/plans-cluster.ts'

const weather = { delayMinMs: 0.2, delayMaxMs: 5 }
const seeds = [1, 2, 3, 4, 5]

t.test(
  'I16: 4 hosts, one is isolated while another restarts and dies → the isolated host learns of that last incarnation',
  async t => {
    for (const seed of seeds) {
      const cluster = new MembershipCluster({ seed, hosts: 4, areMembers: true, weather })
      cluster.startAll()
      cluster.run(5_000)
      const incarnationAt = (by: string): number => cluster.host(by).view.find(({ name }) => name === 'h3')?.incarnation ?? 0
      const areDown = (by: string, of: readonly string[]): boolean => of.every(name => cluster.stateOf(by, name) === 'down')
      cluster.network.isolate('h4')
      t.ok(cluster.until(() => areDown('h4', ['h1', 'h2', 'h3']), 60_000))
      cluster.kill('h3')
      cluster.run(2_000)
      cluster.start('h3')
      t.ok(
        cluster.until(
          () => ['h1', 'h2'].every(by => cluster.stateOf(by, 'h3') === 'up' && incarnationAt(by) > incarnationAt('h4')),
          30_000
        )
      )
      cluster.kill('h3')
      t.ok(cluster.until(() => ['h1', 'h2'].every(by => areDown(by, ['h3'])), 60_000))
      cluster.network.heal()
      t.ok(
        cluster.until(
          () =>
            incarnationAt('h4') === incarnationAt('h1') && incarnationAt('h1') === incarnationAt('h2') && areDown('h4', ['h3']),
          60_000
        ),
        `seed ${seed}: ${['h1', 'h2', 'h4'].map(incarnationAt).join(' ')}`
      )
      cluster.start('h3')
      t.ok(
        cluster.until(() => cluster.isConverged(), 60_000),
        'h3 can still return'
      )
      t.same(cluster.crashes, [])
    }
  }
)

t.test(
  'I16: 5 hosts, one is isolated while another starts a change and dies → the isolated host learns of the change',
  async t => {
    const rig = new PlansRig(6, 5)
    const { cluster } = rig
    rig.run(5_000)
    const rowAt = (by: string) => cluster.machine(by).saved?.members.find(({ name }) => name === 'h3')
    cluster.network.isolate('h4')
    rig.run(20_000)
    t.equal(rig.stage('h1', { kind: 'weight', host: 'h3', weight: 2 }), '')
    t.equal(rig.order('h1', { what: 'commit' }), '')
    t.ok(rig.until(() => rowAt('h1')?.nextWeight === 2))
    cluster.kill('h3', false)
    rig.run(20_000)
    t.equal(rowAt('h4')?.incarnation, rowAt('h1')?.incarnation)
    cluster.network.heal()
    t.ok(
      rig.until(() => rowAt('h4')?.nextWeight === 2),
      'otherwise the memberships differ, and no host could join or leave'
    )
    rig.run(10_000)
    t.same(rowAt('h4'), rowAt('h1'))
    t.same(crashesOf(cluster), [])
  }
)
