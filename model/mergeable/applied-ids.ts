import { hash53 } from '../hash.ts'

/**
 * Ids that one vnode has applied, in a form that is short for ids like `client:number`. They are grouped by client and by the
 * amount that they added to a counter. Each group holds its last number, and a bitmap of the 32 numbers before it. Unlike the
 * `MutationLog`, it keeps a slow client's ids while others are busy, and earlier releases read it.
 */
export type AppliedIds = Readonly<Record<string, Applied>>
type Applied = readonly [last: number, before: number]

/** An id, split into the number at its end and the text before it. */
export interface MutationId {
  /** Hash of the text. */
  readonly client: number
  readonly number: number
  /** How many digits the number was written with. Earlier releases take `a:7` and `a:007` for the same id. */
  readonly digits: number
}

/** Maximum number of groups of ids that a vnode keeps for each counter, and for the rest of a key. */
export const entriesMax = 16
/** How many numbers before a client's last one are remembered. */
export const numbersBefore = 32

export function mutationIdOf(id: string): MutationId {
  const [, client = '', number = ''] = /^(.*?)([0-9]{0,15})$/s.exec(id)!
  return { client: hash53(Buffer.from(client, 'utf8')), number: Number(number), digits: number.length }
}

export function isSameId(a: MutationId, b: MutationId): boolean {
  return a.number === b.number && a.client === b.client && a.digits === b.digits
}

/** The id as earlier releases see it. */
export function unpadded(id: MutationId): MutationId {
  return { ...id, digits: String(id.number).length }
}

/** The amount with which an id is listed; undefined if it is not. */
export function listedAmount(ids: AppliedIds, id: MutationId): number | undefined {
  const prefix = prefixOf(id)
  const name = Object.keys(ids).find(name => name.startsWith(prefix) && has(ids[name]!, id.number))
  return name === undefined ? undefined : Number(name.slice(prefix.length))
}

export function withoutId(ids: AppliedIds, id: MutationId): AppliedIds {
  const prefix = prefixOf(listedAmount(ids, id) === undefined ? unpadded(id) : id)
  const listed = Object.keys(ids).filter(name => name.startsWith(prefix))
  return repeatedIn(ids, [Object.fromEntries(listed.map(name => [name, [id.number, 0]]))]).rest
}

function prefixOf({ client, number, digits }: MutationId): string {
  return `${client.toString(36)}${digits === String(number).length ? '' : `.${digits}`}*`
}

/** Adds an id. If there are too many entries, the least recently used one is dropped. */
export function withId(ids: AppliedIds, id: MutationId, amount: number): AppliedIds {
  const name = `${prefixOf(id)}${amount}`
  const numbers = Object.hasOwn(ids, name) ? numbersOf(ids[name]!) : []
  const others = Object.entries(ids).filter(([each]) => each !== name)
  return Object.fromEntries([...others.slice(1 - entriesMax), [name, appliedOf([...numbers, id.number])]])
}

/** The amount by which a counter is too high because several vnodes applied the same mutation. */
export function countedTwice(lists: readonly AppliedIds[]): number {
  let excess = 0
  for (const [at, ids] of lists.entries()) excess += repeatedIn(ids, lists.slice(0, at)).amount
  return excess
}

/**
 * Finds the mutations in `ids` that other vnodes have also applied.
 * @returns the amount that they added, and `ids` without them
 */
export function repeatedIn(
  ids: AppliedIds,
  others: readonly AppliedIds[]
): { readonly amount: number; readonly rest: AppliedIds } {
  if (others.length === 0) return { amount: 0, rest: ids }
  let amount = 0
  const rest: [string, Applied][] = []
  for (const [name, applied] of Object.entries(ids)) {
    const lists = others.flatMap(other => (Object.hasOwn(other, name) ? [other[name]!] : []))
    const numbers = lists.length === 0 ? [] : numbersOf(applied)
    const unrepeated = numbers.filter(number => !lists.some(list => has(list, number)))
    amount += (numbers.length - unrepeated.length) * Number(name.slice(name.indexOf('*') + 1))
    if (unrepeated.length === numbers.length) rest.push([name, applied])
    else if (unrepeated.length > 0) rest.push([name, appliedOf(unrepeated)])
  }
  return { amount, rest: Object.fromEntries(rest) }
}

function has([last, before]: Applied, number: number): boolean {
  const back = last - number
  return back === 0 || (back > 0 && back <= numbersBefore && (before >>> (back - 1)) % 2 === 1)
}

function numbersOf([last, before]: Applied): number[] {
  const numbers = [last]
  for (let back = 1; back <= numbersBefore; back++) if ((before >>> (back - 1)) % 2 === 1) numbers.push(last - back)
  return numbers
}

function appliedOf(numbers: readonly number[]): Applied {
  const last = Math.max(...numbers)
  let before = 0
  for (const number of new Set(numbers)) if (number < last && last - number <= numbersBefore) before += 2 ** (last - number - 1)
  return [last, before]
}
