import { isUtf8 } from 'node:buffer'
import { type Fault, fault, isFault } from '../fault.ts'
import { isObject } from '../value-checks.ts'
import type { MergeableType } from './bucket-type.ts'

/** A change to a mergeable value. `field` is undefined unless the value is a map. */
export interface Mutation {
  readonly type: MergeableType
  /** Identifies the mutation, so that it counts once if it is sent again; undefined if it has no id. */
  readonly id: string | undefined
  /** Empty in a touch, which changes only the expiry. */
  readonly steps: readonly Step[]
}

export type Step =
  | { readonly kind: 'increment'; readonly field: string | undefined; readonly by: number }
  /** Adds elements to a set. */
  | { readonly kind: 'add'; readonly field: string | undefined; readonly elements: readonly unknown[] }
  /** Removes elements from a set. */
  | { readonly kind: 'remove'; readonly field: string | undefined; readonly elements: readonly unknown[] }
  /** Sets a register or a flag, or resets a counter to a value. */
  | { readonly kind: 'set'; readonly field: string | undefined; readonly value: unknown }
  /** Removes a field of a map and everything in it. */
  | { readonly kind: 'drop'; readonly field: string }
  /** Replaces everything that a quorum of replicas knows. The other steps follow. */
  | { readonly kind: 'clear' }

/**
 * Content type of a mutation in a put. It starts with a control character, so hosts on earlier releases refuse it instead of
 * mistaking the mutation for a value.
 */
export const mutationType = '\x01mutation'

export const idCharactersMax = 128
const depthMax = 64
const tooDeep = fault('bad_request', `the value is nested more than ${depthMax} levels deep: flatten it`)
const names = ['increment', 'add', 'remove', 'set'] as const
type Name = (typeof names)[number]

const allowed: Readonly<Record<MergeableType, readonly Name[]>> = Object.freeze({
  counter: ['increment'],
  set: ['add', 'remove'],
  register: ['set'],
  flag: ['set'],
  map: names
})

const examples: Readonly<Record<MergeableType, string>> = Object.freeze({
  counter: '{"increment": 1}',
  set: '{"add": ["a"]} or {"remove": ["a"]}',
  register: '{"set": "any JSON"}',
  flag: '{"set": true}',
  map: '{"increment": {"visits": 1}}, {"add": {"tags": ["a"]}}, {"set": {"name": "x"}} or {"remove": ["name"]}'
})

/** Reads a mutation that a client sent as JSON. @returns a fault that says what is wrong with it */
export function mutationOf(body: Uint8Array, type: MergeableType): Mutation | Fault {
  const given = jsonOf(body)
  if (!isShallow(given, depthMax)) return tooDeep
  if (!isObject(given)) return badMutation(type, 'the body is not a JSON object')
  const loss = lossIn(body, given, type === 'map' ? 2 : 1)
  if (loss !== undefined) return loss
  const { id } = given
  if (id !== undefined && (typeof id !== 'string' || id === '' || id.length > idCharactersMax))
    return fault('bad_request', `"id" is not a string of 1 to ${idCharactersMax} characters`)
  let steps: readonly Step[] = []
  for (const [name, argument] of Object.entries(given)) {
    if (name === 'id') continue
    const known = names.find(each => each === name)
    if (name === 'count')
      return badMutation(type, `the bucket holds values of type ${type}, so use apply instead of increment() or "count"`)
    if (known === undefined) return badMutation(type, `${shown(name)} is not an operation`)
    if (!allowed[type].includes(known)) return badMutation(type, `a ${type} has no operation ${shown(name)}`)
    const parsed = type === 'map' ? mapSteps(known, argument) : stepOf(known, undefined, argument, type)
    if (isFault(parsed)) return parsed
    steps = steps.concat(parsed)
  }
  return steps.length === 0 ? badMutation(type, 'the body has no operation') : { type, id, steps }
}

/** Adds an id to the JSON of a mutation that has none. The rest stays as it was sent, so `mutationOf` finds the same faults. */
export function withDefaultId(body: Uint8Array, id: string): Uint8Array {
  const given = jsonOf(body)
  if (!isObject(given) || 'id' in given || Object.keys(given).length === 0) return body
  return Buffer.from(`{"id":${JSON.stringify(id)},${textOf(body).trimStart().slice(1)}`)
}

/** Whether a mutation only takes things away, so that it has nothing to do if the key has no value. */
export function isRemoval({ steps }: Mutation): boolean {
  return steps.every(({ kind }) => kind === 'remove' || kind === 'drop')
}

/** Why a step does not fit what its field of a map holds; undefined if it does. */
export function misuseOf({ kind, field }: Extract<Step, { field: unknown }>, held: unknown): Fault | undefined {
  const use = typeof held === 'number' ? 'counter' : Array.isArray(held) ? 'set' : 'value'
  if (held === undefined || use === (kind === 'increment' ? 'counter' : 'set')) return undefined
  const detail = `the field ${shown(field)} holds a ${use}, which does not support the operation "${kind}": use another field, or overwrite this one with "set"`
  return fault('bad_request', detail, { outcome: 'refused' })
}

/** Converts a put of plain JSON into a mutation that sets the key to this value, whatever it held before. */
export function assignmentOf(body: Uint8Array, type: MergeableType): Mutation | Fault {
  const value = jsonOf(body)
  if (!isShallow(value, depthMax)) return tooDeep
  const steps = value === undefined ? undefined : stepsTo(value, type)
  if (steps === undefined) {
    const expected = { counter: 'a whole number', set: 'an array', map: 'an object', register: 'JSON', flag: 'true or false' }[
      type
    ]
    return fault(
      'bad_request',
      `the bucket holds values of type ${type}: send ${expected}, or POST an operation such as ${examples[type]}`
    )
  }
  return lossIn(body, value, 0) ?? { type, id: undefined, steps: [{ kind: 'clear' }, ...steps] }
}

function stepsTo(value: unknown, type: MergeableType): readonly Step[] | undefined {
  switch (type) {
    case 'counter':
      return Number.isSafeInteger(value) ? [{ kind: 'set', field: undefined, value }] : undefined
    case 'set':
      return Array.isArray(value) ? [{ kind: 'add', field: undefined, elements: value }] : undefined
    case 'flag':
      return typeof value === 'boolean' ? [{ kind: 'set', field: undefined, value }] : undefined
    case 'register':
      return [{ kind: 'set', field: undefined, value }]
    default:
      return isObject(value) ? Object.entries(value).map(([field, each]) => ({ kind: 'set', field, value: each })) : undefined
  }
}

function stepOf(name: Name, field: string | undefined, argument: unknown, type: MergeableType): Step | Fault {
  const where = field === undefined ? shown(name) : `${shown(name)} of ${shown(field)}`
  switch (name) {
    case 'increment':
      return Number.isSafeInteger(argument)
        ? { kind: name, field, by: argument as number }
        : fault('bad_request', `${where} is ${shown(argument)}: expected a whole number, which may be negative`)
    case 'add':
    case 'remove':
      return Array.isArray(argument)
        ? { kind: name, field, elements: argument }
        : fault('bad_request', `${where} is ${shown(argument)}: expected an array of elements`)
    default:
      return type === 'flag' && typeof argument !== 'boolean'
        ? fault('bad_request', `${where} is ${shown(argument)}: expected true or false`)
        : { kind: name, field, value: argument }
  }
}

function mapSteps(name: Name, argument: unknown): readonly Step[] | Fault {
  if (name === 'remove' && Array.isArray(argument)) {
    const wrong = argument.find(field => typeof field !== 'string')
    return wrong === undefined
      ? (argument as string[]).map(field => ({ kind: 'drop', field }))
      : fault('bad_request', `"remove" contains ${shown(wrong)}: expected only field names`)
  }
  if (!isObject(argument)) return badMutation('map', `${shown(name)} is ${shown(argument)}, not an object with fields`)
  const steps: Step[] = []
  for (const [field, each] of Object.entries(argument)) {
    const step = stepOf(name, field, each, 'map')
    if (isFault(step)) return step
    steps.push(step)
  }
  return steps
}

function badMutation(type: MergeableType, why: string): Fault {
  return fault('bad_request', `${why}: send ${examples[type]}`)
}

function jsonOf(body: Uint8Array): unknown {
  try {
    return isUtf8(body) ? (JSON.parse(textOf(body)) as unknown) : undefined
  } catch {
    return undefined
  }
}

function textOf(body: Uint8Array): string {
  return Buffer.from(body.buffer, body.byteOffset, body.length).toString('utf8')
}

/** A text, with a colon if it is a name; a number; or a brace or bracket. */
const tokens = /("[^"\\]*(?:\\.[^"\\]*)*")(\s*:)?|(-?\d[\d.eE+-]*)|[{}[\]]/g

/**
 * Finds what `JSON.parse` would lose: the digits of a large integer, or the first of two members with the same name.
 * @param body valid JSON
 * @param parsed the body's value. If it gives the same text again, nothing was lost
 * @param levels how many levels of objects have names of operations or fields
 */
function lossIn(body: Uint8Array, parsed: unknown, levels: number): Fault | undefined {
  const json = textOf(body)
  if (JSON.stringify(parsed) === json) return undefined
  const names: Set<unknown>[] = []
  for (const [token, text, colon, number] of json.matchAll(tokens)) {
    if (token === '{' || token === '[') names.push(new Set())
    else if (token === '}' || token === ']') names.pop()
    else if (number !== undefined && !isKept(number))
      return fault('bad_request', `the number ${number.slice(0, 80)} is beyond 2^53, and would lose digits: send it as a string`)
    else if (colon !== undefined && names.length <= levels) {
      const name: unknown = JSON.parse(text!)
      if (names.at(-1)!.has(name))
        return fault('bad_request', `${shown(name)} is given twice: combine the two, or send two operations`)
      names.at(-1)!.add(name)
    }
  }
  return undefined
}

function isKept(text: string): boolean {
  const number = Number(text)
  return /[.eE]/.test(text) ? Number.isFinite(number) : Number.isSafeInteger(number) || String(number) === text
}

function isShallow(value: unknown, levels: number): boolean {
  if (typeof value !== 'object' || value === null) return true
  return levels > 0 && Object.values(value).every(each => isShallow(each, levels - 1))
}

function shown(value: unknown): string {
  return (JSON.stringify(value) ?? 'undefined').slice(0, 80)
}
