import { hostStates, type Member, standings } from '../../model/membership/membership.ts'
import { versionWithRange } from '../../model/wire-version.ts'
import fc from '../properties.ts'

const version = versionWithRange('0.1.0')

/** A host that is up, without a seat. */
export function newHost(name: string, uid: number, more: Partial<Member> = {}): Member {
  return {
    name,
    uid,
    incarnation: 1,
    state: 'up',
    standing: 'up',
    dc: 'dc1',
    zone: 'z0',
    weight: 1,
    heartbeat: 0,
    threads: 1,
    http: '',
    nats: '',
    route: '',
    version,
    pid: 1,
    seen: '',
    arrived: '',
    ...more
  }
}

/** Rows of a few hosts that often share a name or uid, so that they conflict. */
export const anyMember: fc.Arbitrary<Member> = fc
  .record({
    name: fc.constantFrom('a', 'b', 'c'),
    uid: fc.integer({ min: 1, max: 4 }),
    incarnation: fc.integer({ min: 1, max: 3 }),
    state: fc.constantFrom(...hostStates),
    standing: fc.constantFrom(...standings),
    zone: fc.constantFrom('z1', 'z2'),
    weight: fc.integer({ min: 1, max: 2 }),
    heartbeat: fc.nat(2),
    pid: fc.constantFrom(1, 2),
    seen: fc.constantFrom('', '00000001', 'deadbeef'),
    arrived: fc.constantFrom('', '00000001', 'deadbeef')
  })
  .map(({ name, uid, ...more }) => newHost(name, uid, more))
