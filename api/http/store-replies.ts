import type { Got, Receipt, Written } from '../../actors/coordinator/coordinator-protocol.ts'
import { encodeContext } from '../../model/causal-context.ts'
import { etagMember, valueMembers } from '../json-value.ts'
import { type Reading, writtenEtag } from '../reading.ts'

/* Bodies of the JSON door, built as text, so that a stored JSON value is returned exactly as it was stored. */

export function foundBody(shownKey: string, reading: Reading, receipt: Receipt | undefined): string {
  const { versions, context } = reading
  const newest = versions[0]!
  const key = JSON.stringify(shownKey)
  return `{"message":"found","key":${key},${valueMembers(newest.value, newest.contentType)}${siblingsMember(reading)},"context":"${context}"${receiptMember(receipt)}}`
}

export function notFoundBody(shownKey: string, receipt: Receipt | undefined): string {
  return `{"message":"not found","key":${JSON.stringify(shownKey)},"value":null${receiptMember(receipt)}}`
}

/** @param shownValue the member `value` and those that describe it; '' to leave it out */
export function storedBody(shownKey: string, shownValue: string, written: Written): string {
  const value = shownValue === '' ? '' : `${shownValue},`
  return `{"message":"key stored","key":${JSON.stringify(shownKey)},${value}${writtenMembers(written)}}`
}

/** The members that the reply to every write has. */
export function writtenMembers(written: Written): string {
  return `"context":"${encodeContext(written.context)}"${etagMember(writtenEtag(written))}${receiptMember(written.receipt)}`
}

/** Several siblings as a JSON array, newest first. */
export function siblingsArray(reading: Reading): string {
  return `[${reading.versions.map(version => `{${valueMembers(version.value, version.contentType)}}`).join(',')}]`
}

export function readBody(shownKey: string, got: Got, reading: Reading): string {
  return reading.versions.length === 0 ? notFoundBody(shownKey, got.receipt) : foundBody(shownKey, reading, got.receipt)
}

/** The member `siblings`, with a leading comma; empty if there is only one value. */
export function siblingsMember(reading: Reading): string {
  return reading.versions.length > 1 ? `,"siblings":${siblingsArray(reading)}` : ''
}

function receiptMember(receipt: Receipt | undefined): string {
  return receipt === undefined ? '' : `,"receipt":${JSON.stringify(receipt)}`
}
