import type { Member } from '../membership/membership.ts'
import { seatsMax } from './seat-rows.ts'

/** Most rows that one host can have. */
const rowsMax = 16
/** Rows of the first host if its weight cannot be used as the number of rows. The rows of later hosts are relative to it. */
const rowsUsual = 4
/** A seat is sent and stored as one number: its first row, plus this step for each further row. */
const furtherRowStep = 4096
/** The index of its teaming is added in these steps. */
const teamingStep = furtherRowStep * rowsMax

/**
 * The teaming of a seat says how its ring forms teams; it is used only in clusters with teams, see `teams.ts`. `within`: the
 * hosts of this zone form teams among themselves. `spread`: this ring has no teams after all. The order is stored.
 */
const teamings = Object.freeze(['none', 'within', 'spread'] as const)
export type Teaming = (typeof teamings)[number]

type Seating = Pick<Member, 'dc' | 'zone' | 'weight'>

/** A host's seat: consecutive rows out of those that the hosts of its zone share (`seat-rows.ts`). */
export interface SeatRows {
  readonly first: number
  readonly count: number
}

export function seatOf({ first, count }: SeatRows, teaming: Teaming = 'none'): number {
  return first + furtherRowStep * (count - 1) + teamingStep * teamings.indexOf(teaming)
}

export function rowsOfSeat(seat: number): SeatRows {
  return { first: seat % furtherRowStep, count: Math.floor((seat % teamingStep) / furtherRowStep) + 1 }
}

export function teamingOfSeat(seat: number | undefined): Teaming {
  return teamings[Math.floor((seat ?? 0) / teamingStep)] ?? 'none'
}

export function seatsOverlap(one: number, other: number): boolean {
  const [a, b] = [rowsOfSeat(one), rowsOfSeat(other)]
  return a.first < b.first + b.count && b.first < a.first + a.count
}

/**
 * The seat for a joining host: the first consecutive rows that are free in its datacenter and zone. Rows of hosts that have left
 * or been removed are free again. The number of rows is proportional to the weight, so that all rows are alike. Two hosts that
 * join at the same time may take the same rows. Their partitions then overlap more than necessary, which does no other harm.
 * @returns undefined if no rows are left
 */
export function freeSeat(members: readonly Member[], host: Seating): number | undefined {
  const present = members.filter(({ state }) => state !== 'left' && state !== 'removed')
  const seated = present.filter(({ dc, seat }) => dc === host.dc && seat !== undefined)
  const near = seated.filter(({ zone }) => zone === host.zone)
  const taken = near.map(({ seat }) => rowsOfSeat(seat!))
  return firstFreeRows(taken, rowsFor(host.weight, seated), 1)
}

/** The seat of the first `count` consecutive rows that are each taken fewer than `hostsMax` times; undefined if none is left. */
export function firstFreeRows(taken: readonly SeatRows[], count: number, hostsMax: number): number | undefined {
  const hostsIn = new Map<number, number>()
  for (const rows of taken)
    for (let row = rows.first; row < rows.first + rows.count; row++) hostsIn.set(row, (hostsIn.get(row) ?? 0) + 1)
  let first = 0
  for (let row = 0; row < first + count; row++) if ((hostsIn.get(row) ?? 0) >= hostsMax) first = row + 1
  return first + count > seatsMax && count > 1 ? undefined : seatOf({ first, count })
}

/** The number of rows that gives a host of this weight the same weight per row as the seated hosts. */
export function rowsFor(weight: number, seated: readonly Member[]): number {
  const rows = seated.reduce((sum, { seat }) => sum + rowsOfSeat(seat!).count, 0)
  const isCount = Math.round(weight) >= 1 && Math.round(weight) <= rowsMax
  const unit = rows === 0 ? (isCount ? 1 : weight / rowsUsual) : seated.reduce((sum, member) => sum + member.weight, 0) / rows
  return Math.min(rowsMax, Math.max(1, Math.round(weight / unit)))
}
