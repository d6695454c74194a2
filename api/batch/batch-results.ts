import type { Got, Written } from '../../actors/coordinator/coordinator-protocol.ts'
import { type Fault, fault, statusOf } from '../../model/fault.ts'
import { problemOf } from '../http/problem.ts'
import { readBody, storedBody, writtenMembers } from '../http/store-replies.ts'
import { etagMember } from '../json-value.ts'
import { nothingTouched, readingOf, writtenEtag, writtenTtlSeconds } from '../reading.ts'
import type { BatchOp, BatchOperation } from './batch-operation.ts'

/** Space reserved for each pending result, in bytes. It is enough for a result without its data. */
const briefBytesMax = 320

/** Reply to a batch: one result for each operation, in order. Its size is limited, so that large values cannot fill the memory. */
export class BatchResults {
  readonly #results: string[]
  readonly #bytesMax: number
  #pending: number
  #bytes = 0

  /** @param bytesMax at least `briefBytesMax` for each operation */
  constructor(operations: number, bytesMax: number) {
    this.#results = new Array<string>(operations).fill('')
    this.#pending = operations
    this.#bytesMax = bytesMax
  }

  get isComplete(): boolean {
    return this.#pending === 0
  }

  /**
   * @param result the result of one operation, as JSON
   * @param brief the result without its data, used if the full result does not fit
   */
  add(index: number, result: string, brief: string): void {
    this.#pending--
    const bytes = Buffer.byteLength(result) + 1
    const fits = this.#bytes + bytes + this.#pending * briefBytesMax <= this.#bytesMax
    this.#results[index] = fits ? result : brief
    this.#bytes += fits ? bytes : Buffer.byteLength(brief) + 1
  }

  toString(): string {
    return `{"results":[${this.#results.join(',')}]}`
  }
}

/** Adds the outcome of one operation. @throws {CorruptRecord} a stored value cannot be read */
export function addReply(
  results: BatchResults,
  index: number,
  { op, shownKey, shownValue }: BatchOperation,
  reply: Got | Written,
  nowMs: number
): void {
  if (reply.kind === 'got') {
    const reading = readingOf(reply, nowMs)
    const body = readBody(shownKey, reply, reading)
    // A result has no headers, so the ETag is a member.
    const result =
      reading.versions.length === 0
        ? withStatus(404, op, body)
        : withStatus(200, op, `${body.slice(0, -1)}${etagMember(reading.etag)}}`)
    return results.add(index, result, faultText(noRoom))
  }
  if (op === 'touch' && reply.digest === undefined) return addFault(results, index, nothingTouched)
  const status = op === 'delete' || op === 'touch' ? 204 : op === 'update' ? 200 : 201
  results.add(
    index,
    withStatus(status, op, writtenBody(op, shownKey, shownValue, reply, nowMs)),
    `{"status":${status},"op":"${op}"}`
  )
}

export function addFault(results: BatchResults, index: number, why: Fault): void {
  const { code, outcome } = why
  results.add(index, faultText(why), JSON.stringify({ status: statusOf(why), code, outcome }))
}

const noRoom = fault('too_large', 'this value does not fit into the reply: read it in another request')

function writtenBody(op: BatchOp, shownKey: string, shownValue: string, written: Written, nowMs: number): string {
  if (op === 'delete') return `{"message":"deleted","key":${JSON.stringify(shownKey)},${writtenMembers(written)}}`
  if (op === 'touch') return `{"message":"touched","key":${JSON.stringify(shownKey)}${etagMember(writtenEtag(written))}}`
  if (op !== 'update') return storedBody(shownKey, shownValue, written)
  const changed = Buffer.from(written.value ?? []).toString('utf8') || 'null'
  const ttlSeconds = writtenTtlSeconds(written, nowMs)
  const ttl = ttlSeconds === undefined ? '' : `"ttl":${ttlSeconds},`
  return `{"message":"updated","key":${JSON.stringify(shownKey)},"value":${changed},${ttl}${writtenMembers(written)}}`
}

/** @param body reply body of the single operation */
function withStatus(status: number, op: BatchOp, body: string): string {
  return `{"status":${status},"op":"${op}",${body.slice(1)}`
}

function faultText(why: Fault): string {
  return JSON.stringify(problemOf(why))
}
