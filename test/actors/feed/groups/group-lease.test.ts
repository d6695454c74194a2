import t from 'tap'
import { GroupLease, hostLeaseMs } from '../../../../actors/feed/groups/group-lease.ts'
import { BrokenInvariant } from '../../../../model/assertion.ts'

/** A lease whose first member `m` was just admitted. */
function rig() {
  const time = { nowMs: 0, wallMs: 0 }
  const lease = new GroupLease({ now: () => time.nowMs, wallMs: () => time.wallMs })
  const read = (meanwhile = (): void => {}): void => {
    lease.beginRead()
    meanwhile()
    lease.confirm()
  }
  const write = (meanwhile = (): void => {}): void => {
    lease.beginWrite()
    meanwhile()
    lease.endWrite()
  }
  lease.claim()
  lease.suspend('m', 'write')
  return { time, lease, read, write }
}

function serving() {
  const made = rig()
  made.write()
  made.read()
  return made
}

t.test('group lease: a claim → it holds only after a write and then a read', async t => {
  const { lease, read, write } = rig()
  const seen = [read, write, read].map(step => {
    step()
    return [lease.state, lease.covers('m')]
  })
  t.same(seen, [
    ['claiming', false],
    ['confirming', false],
    ['serving', true]
  ])
})

t.test('group lease: time passes on either clock → it pauses, and the next read resumes it', async t => {
  for (const clock of ['nowMs', 'wallMs'] as const) {
    const { time, lease, read } = serving()
    time[clock] += hostLeaseMs / 2
    t.ok(lease.covers('m'), clock)
    time[clock] += hostLeaseMs / 2
    t.same([lease.covers('m'), lease.state], [false, 'paused'], clock)
    read()
    t.ok(lease.covers('m'), clock)
  }
})

t.test('group lease: the host freezes during a read → that read gives no lease', async t => {
  const { time, lease, read } = serving()
  read(() => void (time.nowMs += hostLeaseMs))
  t.equal(lease.state, 'paused')
})

t.test('group lease: a member joins during a write → it needs the next write and a read; others continue', async t => {
  const { lease, read, write } = serving()
  write(() => lease.suspend('new', 'write'))
  read()
  lease.beginWrite()
  read()
  t.same([lease.covers('new'), lease.awaitsWrite('new'), lease.covers('m')], [false, true, true])
  write()
  t.same([lease.covers('new'), lease.needsRead], [false, true])
  read()
  t.same([lease.covers('new'), lease.needsRead], [true, false])
})

t.test('group lease: a member returns from another host during a read → it needs a read that begins later', async t => {
  const { lease, read } = serving()
  lease.suspend('m', 'read')
  read(() => lease.suspend('m', 'read'))
  t.notOk(lease.covers('m'))
  read()
  t.ok(lease.covers('m'))
})

t.test('group lease: a group without a record → it needs no lease until its record is stored', async t => {
  const { time, lease, write } = rig()
  lease.waive()
  time.nowMs += 10 * hostLeaseMs
  t.ok(lease.covers('m'))
  write()
  t.same([lease.state, lease.covers('m')], ['confirming', false])
})

t.test('group lease: a claim after the end → an assertion fails', async t => {
  const { lease } = serving()
  lease.end()
  t.throws(() => lease.claim(), BrokenInvariant)
})
