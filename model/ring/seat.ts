import type { Member } from '../membership/membership.ts'
import { seatsMax } from './seat-rows.ts'

/** Most rows that one host can have. */
const rowsMax = 16
/** Rows of the first host if its weight cannot be used as the number of rows. The rows of later hosts are relative to it. */
const rowsUsual = 4
/** A seat is sent and stored as one number: its first row, plus this step for each further row. */
const furtherRowStep = 4096

type Seating = Pick<Member, 'dc' | 'zone' | 'weight'>

/** A host's seat: consecutive rows out of those that the hosts of its zone share (`seat-rows.ts`). */
export interface SeatRows {
  readonly first: number
  readonly count: number
}

export function seatOf({ first, count }: SeatRows): number {
  return first + furtherRowStep * (count - 1)
}

export function rowsOfSeat(seat: number): SeatRows {
  return { first: seat % furtherRowStep, count: Math.floor(seat / furtherRowStep) + 1 }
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
  const count = rowsFor(host.weight, seated)
  const taken = new Set<number>()
  for (const { seat } of near) {
    const rows = rowsOfSeat(seat!)
    for (let row = rows.first; row < rows.first + rows.count; row++) taken.add(row)
  }
  let first = 0
  for (let row = 0; row < first + count; row++) if (taken.has(row)) first = row + 1
  return first + count > seatsMax && count > 1 ? undefined : seatOf({ first, count })
}

/** The number of rows that gives a host of this weight the same weight per row as the seated hosts. */
function rowsFor(weight: number, seated: readonly Member[]): number {
  const rows = seated.reduce((sum, { seat }) => sum + rowsOfSeat(seat!).count, 0)
  const isCount = Math.round(weight) >= 1 && Math.round(weight) <= rowsMax
  const unit = rows === 0 ? (isCount ? 1 : weight / rowsUsual) : seated.reduce((sum, member) => sum + member.weight, 0) / rows
  return Math.min(rowsMax, Math.max(1, Math.round(weight / unit)))
}
