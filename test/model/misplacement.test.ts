import t from 'tap'
import { doubtfulZoneOf, misplacedMembersOf, unknownDatacenterOf } from '../../model/membership/misplacement.ts'
import { fits } from '../patterns.ts'
import { newHost } from './members.ts'

const hostsIn = (...zones: string[]) => zones.map((zone, at) => newHost(`h${at + 1}`, at + 1, { zone }))
const waiting = { state: 'joining', standing: 'joining', isWaiting: true } as const

t.test('misplacement: the zone of a newcomer → doubted only if it is new, and missing or nearly another', async t => {
  for (const [zone, others, kind] of [
    ['zone1', ['rack-1'], 'zone_missing'],
    ['Rack_01', ['rack-1', 'rack-2'], 'zone_misspelt'],
    ['euwest1a', ['eu-west-1a'], 'zone_misspelt'],
    ['zone1', [], undefined],
    ['zone1', ['zone2', 'zone3'], undefined],
    ['zone1', ['zone1', 'rack-2'], undefined],
    ['rack-1', ['zone1'], undefined],
    ['rack-4', ['rack-1', 'rack-2', 'rack-3'], undefined],
    ['rack-10', ['rack-1', 'rack-100'], undefined],
    ['r1-11', ['r11-1'], undefined]
  ] as const)
    t.equal(doubtfulZoneOf(newHost('new', 9, { zone }), hostsIn(...others))?.kind, kind, `${zone} beside ${others.join()}`)
})

t.test('misplacement: spares, gone hosts and other datacenters in that zone → they do not vouch for it', async t => {
  const others = [waiting, { state: 'left' } as const, { dc: 'far' }].map((more, at) =>
    newHost(`o${at}`, 20 + at, { zone: 'zone1', ...more })
  )
  fits(t, doubtfulZoneOf(newHost('new', 9, { zone: 'zone1' }), [...hostsIn('a', 'a', 'b'), ...others]), { expected: ['b', 'a'] })
})

t.test('misplacement: a datacenter whose hosts are all gone → unknown again; one that is being founded is known', async t => {
  const members = [
    newHost('a', 1, { dc: 'eu' }),
    newHost('b', 2, { state: 'removed' }),
    newHost('c', 3, { dc: 'us', state: 'joining' })
  ]
  fits(t, unknownDatacenterOf(newHost('new', 9), members), { value: 'dc1', expected: ['eu', 'us'] })
  t.equal(unknownDatacenterOf(newHost('new', 9, { dc: 'us' }), members), undefined)
})

t.test('misplacement: an owner in the default zone → listed only beside named zones', async t => {
  fits(t, misplacedMembersOf(hostsIn('zone1', 'b', 'c')), [{ host: 'h1', stage: 'owner', expected: ['b', 'c'] }])
  for (const zones of [
    ['zone1', 'zone1'],
    ['zone1', 'zone2'],
    ['a', 'b']
  ])
    t.same(misplacedMembersOf(hostsIn(...zones)), [])
})
