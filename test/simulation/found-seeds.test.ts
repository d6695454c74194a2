// test: slow, own process, seconds 900
import t from 'tap'
import { faultKinds } from '../../simulation/faults/fault-plan.ts'
import { actKinds } from '../../simulation/operator/act.ts'
import { runScenario, runWithOperator } from '../../simulation/run.ts'
import { drawScenario } from '../../simulation/scenario.ts'
import { run, TestTerminal } from '../cli/test-terminal.ts'

t.test('I16: a disk is put back to the time before a newcomer came → that newcomer does not count as gone', async t => {
  const scenario = drawScenario({ seed: 908_532_460, minutes: 0.25, threads: 5, faults: faultKinds })
  t.ok(scenario.faults.some(({ kind }) => kind === 'restore'))
  t.strictSame(runScenario(scenario).violations, [])
})

t.test('I57: the successor of a dead host has no room for a partition, even above its mark → the plan is refused', async t => {
  const scenario = drawScenario({ seed: 908_532_451, minutes: 0.25, threads: 4, faults: faultKinds, acts: actKinds })
  const steps: string[] = []
  const { violations } = await runWithOperator(
    { ...scenario, acts: scenario.acts!.slice(0, 2) },
    { onFault: (_, step) => void steps.push(step) }
  )
  t.strictSame(violations, [])
  t.ok(/^gone for good: h10\nreplace h10 h16, with the shortage tight$.*^refused: /ms.test(steps.join('\n')), steps.join('\n'))
})

const commands = {
  'I36: a restore lowers n after a purge, and the only owner left takes the partition over from another host → no value is dropped':
    '--seed 758375663 --hosts 5 --minutes 0.25 --data-threads 4 --clients 6',
  'I57: a newcomer could copy its whole share within a round, but has no room for it → its join is held':
    '--seed 23719358 --hosts 5 --minutes 0.25 --data-threads 4 --clients 6',
  'I16: a disk is put back to the time before a drained host left → that host does not count as a member again':
    '--seed 856838455 --hosts 5 --minutes 0.25 --data-threads 6 --clients 6',
  'I46: a change of weight would give partitions to a dead host, which returns before its removal → no vote misses a value':
    '--seed 429441062 --hosts 5 --minutes 0.25 --data-threads 7 --clients 6',
  'I42: the host of a group has left the ring, and gets the renewal of a long call → the key stays with its consumer':
    '--consumers --seed 886528788 --data-threads 4 --placement teams',
  'I42: all hosts start, and none can read the record of a group yet → only one serves it':
    '--consumers --seed 607041999 --data-threads 3 --placement teams',
  'I42: a host takes a group over, and waits while the former one lends newer values → it skips the older ones':
    '--consumers --seed 657156638 --data-threads 8 --placement teams',
  'I42: a consumer joins while no quorum answers, and a returning host takes the group → it keeps its key':
    '--consumers --seed 657156662 --data-threads 8 --placement teams',
  'I43: a group moves while its former host lends a new change → the second delivery is marked':
    '--slow-hosts --seed 875087688 --data-threads 2',
  'I43: all hosts restart, and the consumers of a group come back to different ones → repetitions are marked':
    '--consumers --seed 886528710 --data-threads 4 --placement teams',
  'I38: a hanging disk holds back the answer to a staged change → the operator commits it':
    '--slow-hosts --seed 875087683 --data-threads 8',
  'I38: a plan is aborted after one of its newcomers has joined → the operator stages only the other again':
    '--seed 875135281 --hosts 5 --minutes 0.25 --data-threads 2 --clients 6',
  'I58: a removal leaves a gap in a team, and a later newcomer has a wrong dc → no host gains a mate':
    '--seed 669007079 --hosts 9 --minutes 0.25 --data-threads 3 --placement teams --clients 6',
  'I33: a busy client is paused until its lock has expired → it has lost the lock once its timers have run':
    '--seed 984674091 --hosts 9 --minutes 0.25 --data-threads 1 --placement teams --clients 6',
  'I32: a thread loses two writes as a fallback, and never writes again → their tombstones are purged':
    '--seed 857622950 --hosts 8 --minutes 0.25 --data-threads 6 --placement teams --clients 6',
  'I9: slow scans, and many changes of the ring → abandoned windows do not slow down the repair':
    '--slow-scans --hosts 3 --minutes 0.25 --pause 400 --seed 744853598 --data-threads 5',
  'I16: slow scans, and links that lose messages → the cluster forms before it gets the filler':
    '--slow-scans --hosts 3 --minutes 0.25 --pause 400 --seed 743452457 --data-threads 6'
}

for (const [name, words] of Object.entries(commands))
  t.test(name, async t => {
    const terminal = new TestTerminal()
    t.equal(await run(terminal, 'simulate', ...words.split(' ')), 0, terminal.out)
  })
