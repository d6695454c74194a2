import t from 'tap'
import type { Member } from '../../model/membership/membership.ts'
import { asSuperseded, isDismissed } from '../../model/moves/step/transitions.ts'
import { versionWithRange, wireOfSupersededRows } from '../../model/wire-version.ts'
import { newHost } from './members.ts'

const formerly = 1
const self = newHost('a', 9, { state: 'joining', standing: 'joining', incarnation: 9 })
const identity = (uid: number, more: Partial<Member>): Member => newHost('a', uid, { incarnation: uid, ...more })
const removed = identity(formerly, { state: 'removed' })
const older = newHost('c', 8, { version: versionWithRange('0', { least: 3, most: wireOfSupersededRows - 1 }) })

const cases: readonly (readonly [what: string, rows: readonly Member[], isDismissed: boolean])[] = [
  ['its former identity is down', [identity(formerly, { state: 'down' })], false],
  ['an operator has removed its former identity', [removed], true],
  ['its former identity has left', [identity(formerly, { state: 'left', standing: 'drained' })], true],
  ['healing has removed its former identity', [{ ...removed, isHealed: true }], false],
  ['its former identity was superseded', [asSuperseded(removed)], false],
  ['its former identity only waited', [{ ...removed, standing: 'joining', isWaiting: true }], false],
  ['a later identity has a place', [removed, identity(2, { state: 'down' })], false],
  ['a later identity was only joining', [removed, identity(2, { state: 'down', standing: 'joining' })], true],
  ['a later identity was removed', [asSuperseded(removed), identity(2, { state: 'removed', standing: 'joining' })], true],
  ['a later identity was superseded', [removed, asSuperseded(identity(2, { state: 'removed' }))], false],
  ['a member would not have marked a superseded row', [removed, older], false]
]

for (const [what, rows, expected] of cases)
  t.test(`a host is rejoining, and ${what} → it ${expected ? 'shuts down' : 'stays'}`, async t => {
    t.equal(isDismissed(self, formerly, [self, newHost('b', 7), ...rows]), expected)
  })
