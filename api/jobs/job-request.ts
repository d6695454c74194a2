import { pairTooLarge } from '../../model/key.ts'
import type { JobOrder } from '../../model/jobs/job-record.ts'
import { badRequest, errorOf } from '../requests/errors.ts'
import { bad, ifMatchOf } from '../client/operation-options.ts'
import { keyIn } from '../client/values/store-key.ts'
import { unsafeNumberIn } from '../json-numbers.ts'
import { type JsonMembers, jsonTextOf, membersOf, requiredText, textMember, unknownMember } from '../../model/json-text.ts'
import { valid } from '../request-members.ts'
import { JobOrders, type JobTime } from './job-options.ts'

/** A request about one key with jobs, over NATS or HTTP. */
export type JobRequest = { readonly op: 'get'; readonly key: string } | JobWrite

export interface JobWrite {
  readonly op: 'write'
  readonly key: string
  /** JSON, exactly as it was sent. */
  readonly value: string
  readonly orders: ReadonlyMap<string, JobOrder>
  /** '' if there is no such condition. */
  readonly ifMatch: string
  readonly isCreate: boolean
}

const memberNames = { get: ['op', 'key'], write: ['op', 'key', 'value', 'jobs', 'if_match', 'create'] }
/** Room in a request for names, white space and escapes. */
const overheadBytes = 64 * 1024

/** An optional member that is null counts as missing. @throws {StoreError} */
export function jobRequestOf(bucket: string, body: Uint8Array, pairBytesMax: number): JobRequest {
  if (body.length > pairBytesMax + overheadBytes)
    throw errorOf(
      pairTooLarge(
        body.length,
        pairBytesMax,
        'the request with key, value and jobs is',
        'reduce the size of the value or the jobs'
      )
    )
  const members = valid(membersOf(valid(jsonTextOf(body)), 'the request'))
  const op = valid(textMember(members, 'op'))
  if (op !== 'get' && op !== 'write') throw bad('"op"', op, '"get" or "write"')
  valid(unknownMember(members, memberNames[op], `the ${op}`))
  const key = valid(requiredText(members, 'key', `the ${op}`))
  keyIn(bucket, key)
  if (op === 'get') return { op, key }
  const value = members.get('value')
  if (value === undefined) throw badRequest('the write has no "value": include it, even if only the jobs change')
  const ifMatch = ifMatchOf(valid(textMember(members, 'if_match')), '"if_match"')
  const isCreate = parsed(members, 'create') ?? false
  if (typeof isCreate !== 'boolean') throw bad('"create"', isCreate, 'true or false')
  if (isCreate && ifMatch !== '') throw badRequest('"create" and "if_match" cannot be used together: send only one')
  return { op, key, value, orders: ordersOf(members.get('jobs')), ifMatch, isCreate }
}

function ordersOf(json = 'null'): ReadonlyMap<string, JobOrder> {
  const orders = new JobOrders()
  for (const [name, text] of json === 'null' ? [] : valid(membersOf(json, '"jobs"'))) {
    if (text === 'null') {
      orders.cancel(name)
      continue
    }
    const what = `the job ${JSON.stringify(name.slice(0, 64))}`
    const job = valid(membersOf(text, what))
    valid(unknownMember(job, ['data', 'delay', 'at'], what))
    // Unlike the value, the data is parsed and written again by every worker, of any release.
    const unsafe = unsafeNumberIn(job.get('data') ?? 'null')
    if (unsafe !== undefined) {
      const number = `${unsafe.text.slice(0, 40)}${unsafe.path === '' ? '' : ` at ${unsafe.path.slice(0, 80)}`}`
      throw badRequest(
        `the data of ${what} contains the number ${number}, which exceeds 2^53 or the precision of a double: send it as a string`
      )
    }
    const at = parsed(job, 'at')
    if (at !== undefined && typeof at !== 'number') throw bad(`"at" of ${what}`, at, 'milliseconds since 1970')
    orders.set(name, parsed(job, 'data') ?? null, { delay: parsed(job, 'delay'), at } as JobTime)
  }
  return orders.byName
}

function parsed(members: JsonMembers, name: string): unknown {
  return JSON.parse(members.get(name) ?? 'null') ?? undefined
}
