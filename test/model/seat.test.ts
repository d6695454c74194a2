import t from 'tap'
import type { Member } from '../../model/membership/membership.ts'
import { freeSeat, rowsOfSeat, seatOf, seatsOverlap } from '../../model/ring/seat.ts'
import { seatsMax } from '../../model/ring/seat-rows.ts'
import fc from '../properties.ts'
import { newHost } from './members.ts'

const some = newHost('h', 9)

function seated(uid: number, seat: number | undefined, more: Partial<Member> = {}): Member {
  return newHost(`h${uid}`, uid, { ...(seat === undefined ? {} : { seat }), ...more })
}

t.test('seat: any rows → encoded as one number that decodes to the same rows; a single row is its own number', async t => {
  for (const rows of [
    { first: 0, count: 1 },
    { first: 255, count: 1 },
    { first: 7, count: 16 }
  ])
    t.same(rowsOfSeat(seatOf(rows)), rows)
  t.equal(seatOf({ first: 31, count: 1 }), 31)
  t.ok(seatsOverlap(seatOf({ first: 2, count: 3 }), 4))
  t.notOk(seatsOverlap(seatOf({ first: 2, count: 3 }), 5))
  t.notOk(seatsOverlap(1, seatOf({ first: 2, count: 3 })))
})

t.test('freeSeat: hosts of equal weight → the first free row in their datacenter and zone', async t => {
  t.equal(freeSeat([], some), 0)
  t.equal(freeSeat([seated(1, 0), seated(2, 2)], some), 1)
  t.equal(freeSeat([seated(1, 0, { zone: 'z2' }), seated(2, 1, { dc: 'dc2' })], some), 0)
  t.equal(freeSeat([seated(1, 0, { state: 'left' }), seated(2, 1)], some), 0)
  t.equal(freeSeat([seated(1, undefined, { weight: 9 }), seated(2, 0)], some), 1, 'a host without a seat takes no row')
})

t.test('freeSeat: a heavier host → adjacent rows in proportion to its weight', async t => {
  t.equal(freeSeat([], { ...some, weight: 3 }), seatOf({ first: 0, count: 3 }))
  t.equal(freeSeat([seated(1, 0)], { ...some, weight: 2 }), seatOf({ first: 1, count: 2 }))
  t.equal(
    freeSeat([seated(1, 0), seated(2, 2)], { ...some, weight: 2 }),
    seatOf({ first: 3, count: 2 }),
    'the gap before it is too small'
  )
  t.equal(
    freeSeat([seated(1, 0, { weight: 4 })], { ...some, weight: 4 }),
    1,
    'hosts of earlier releases have one row for any weight'
  )
  t.equal(freeSeat([seated(1, seatOf({ first: 0, count: 4 }), { weight: 100 })], { ...some, weight: 25 }), 4)
  t.equal(freeSeat([], { ...some, weight: 100 }), seatOf({ first: 0, count: 4 }), 'only the ratio of weights matters')
  t.equal(freeSeat([seated(1, 0)], { ...some, weight: 0.25 }), 1)
  t.equal(freeSeat([seated(1, 0)], { ...some, weight: 900 }), seatOf({ first: 1, count: 16 }), 'at most 16 rows')
})

t.test('freeSeat: any joins and leaves → no two hosts share a row', async () => {
  const step = fc.record({ weight: fc.integer({ min: 1, max: 8 }), leaver: fc.option(fc.nat(30)) })
  fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), steps => {
      let hosts: Member[] = []
      for (const [uid, { weight, leaver }] of steps.entries()) {
        const host = seated(uid, undefined, { weight })
        const seat = freeSeat(hosts, host)
        hosts.push(seat === undefined ? host : { ...host, seat })
        if (leaver !== null) hosts = hosts.toSpliced(leaver % hosts.length, 1)
      }
      const rows = hosts.flatMap(({ seat }) => {
        const { first, count } = seat === undefined ? { first: 0, count: 0 } : rowsOfSeat(seat)
        return Array.from({ length: count }, (_, at) => first + at)
      })
      return new Set(rows).size === rows.length && rows.every(row => row < seatsMax)
    })
  )
})
