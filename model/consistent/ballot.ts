import type { Sibling } from '../versions/siblings.ts'
import { deflatedMark, isDeflated } from '../versions/value-coding.ts'
import { familyMarks, familyOf } from '../versions/version-family.ts'
import type { Dot, VnodeId } from '../versions/version-vector.ts'

/**
 * Orders the versions of a key in a consistent bucket: by round, then by dot. A host that wants to decide a key picks a round
 * higher than any it has seen. Its later versions stay in that round until another host picks a higher one.
 * @see Lamport, Paxos Made Simple (2001); Rystsov, CASPaxos: Replicated State Machines without logs (2018)
 */
export interface Ballot extends Dot {
  /** Starts at 1. Versions that were written while the bucket was plain have round 0. */
  readonly round: number
}

/** Lower than the ballot of any version. */
export const noBallot: Ballot = Object.freeze({ round: 0, vnode: 0, counter: 0 })

/**
 * In a record's context, the counter of this id is the key's highest round. As a result, a partition's floors cover the rounds of
 * all keys purged from it. No host has uid 0, so no version has this id.
 */
export const roundsId: VnodeId = 1

/**
 * Prefix of the content type of a version with a ballot. It is followed by the round in base 36, then `;` for a value or `!` for
 * an intent. The value's own type comes last, abbreviated if it is a common one.
 */
const mark = familyMarks.ballot
const valueCode = ';'.charCodeAt(0)
const shortTypes: ReadonlyMap<string, string> = new Map([
  ['', ''],
  ['application/json', 'j'],
  ['application/octet-stream', 'o'],
  ['text/plain; charset=utf-8', 't']
])
const longTypes: ReadonlyMap<string, string> = new Map([...shortTypes].map(([long, short]) => [short, long]))
/** Precedes a type that has no short form. */
const fullTypePrefix = '='

export function compareBallots(a: Ballot, b: Ballot): number {
  return a.round - b.round || a.vnode - b.vnode || a.counter - b.counter
}

/** Caches the last result of `balloted`. Consecutive writes usually have the same round and type. */
const last = { round: -1, contentType: '', text: '' }

/** The content type under which a value is stored. @param contentType may say that the value is deflated */
export function balloted(round: number, contentType: string): string {
  if (round === last.round && contentType === last.contentType) return last.text
  last.text = ballotedText(round, contentType)
  last.round = round
  last.contentType = contentType
  return last.text
}

function ballotedText(round: number, contentType: string): string {
  const isPlain = !isDeflated(contentType)
  const type = isPlain ? contentType : contentType.slice(1)
  const text = `${mark}${round.toString(36)};${shortTypes.get(type) ?? fullTypePrefix + type}`
  return isPlain ? text : deflatedMark + text
}

/** The content type of an intent. */
export function intentType(round: number): string {
  return `${mark}${round.toString(36)}!`
}

export function hasBallot(version: Pick<Sibling, 'contentType'>): boolean {
  return familyOf(version) === 'ballot'
}

export function ballotOf(version: Sibling): Ballot {
  const { vnode, counter } = version
  return { round: hasBallot(version) ? roundIn(version.contentType) : 0, vnode, counter }
}

/**
 * Whether the version is an intent: the announcement that a host will write in this round. An intent has no value. It is stored
 * as a delete, so that it is never mistaken for a value.
 */
export function isIntent(version: Sibling): boolean {
  return hasBallot(version) && version.contentType.charCodeAt(roundEnd(version.contentType)) !== valueCode
}

/** The content type as it was before `balloted`. */
export function withoutBallot(contentType: string): string {
  if (!hasBallot({ contentType })) return contentType
  const short = contentType.slice(roundEnd(contentType) + 1)
  const type = short.startsWith(fullTypePrefix) ? short.slice(1) : (longTypes.get(short) ?? '')
  return isDeflated(contentType) ? deflatedMark + type : type
}

function roundIn(contentType: string): number {
  let round = 0
  for (let at = isDeflated(contentType) ? 2 : 1; ; at++) {
    const digit = digitOf(contentType.charCodeAt(at))
    if (digit < 0) return round
    round = round * 36 + digit
  }
}

function roundEnd(contentType: string): number {
  let at = isDeflated(contentType) ? 2 : 1
  while (digitOf(contentType.charCodeAt(at)) >= 0) at++
  return at
}

/** @returns −1 if the character is not a base-36 digit */
function digitOf(code: number): number {
  if (code >= 48 && code <= 57) return code - 48
  return code >= 97 && code <= 122 ? code - 87 : -1
}
