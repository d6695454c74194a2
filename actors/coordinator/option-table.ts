import { bucketSchema } from '../../model/bucket-properties.ts'
import { limits } from '../../model/limits.ts'
import { consistencyLevels } from '../../model/quorum.ts'

/*
 * The options of a request. Types, parsers, checks, codec, OpenAPI document, command line and shared reads are derived from this
 * file. To add an option, add a row, and let the coordinator act on it.
 */

export type OptionType =
  | { readonly kind: 'whole'; readonly min: number; readonly max: number; readonly unit?: string; readonly note?: string }
  | { readonly kind: 'choice'; readonly values: readonly string[] }
  | { readonly kind: 'flag'; readonly usual: boolean }

export interface Spelling {
  /** The HTTP parameter, and the member of the options in TypeScript. The header of HTTP and NATS is `Carillon-` and this name. */
  readonly name: string
  /** The option of the command line, if it is not `--` and the name. */
  readonly flags?: string
  readonly about: string
}

/** The side of a put also covers deletes and updates. */
export type Side = 'read' | 'write'

export type OptionRow = OptionWire & {
  /** Missing if a get does not have the option. */
  readonly read?: Spelling
  /** Missing if a write does not have the option. */
  readonly write?: Spelling
  /** What gets that differ in the option may share: nothing, or the messages to the replicas. */
  readonly shares: 'nothing' | 'read'
}

/** How an option travels. This is a released format, and the first byte is full: a new option needs a wire version. */
type OptionWire =
  /** The position of the value in `codes`, stored in the first byte from bit `shift` on. */
  | { readonly type: OptionType; readonly wire: { readonly shift: number; readonly codes: readonly unknown[] } }
  /** A byte of its own, in the order of the rows. It holds only a number, and 0 stands for none. */
  | { readonly type: Extract<OptionType, { kind: 'whole' }>; readonly wire: 'byte' }

/** The coordinator checks whether the number exceeds the bucket's n, because it knows the bucket. */
const replicasFrom = (min: number) => ({ kind: 'whole', min, max: limits.replicasMax, note: "at most the bucket's n" }) as const
const onBothSides = <const S extends Spelling>(spelling: S) => ({ read: spelling, write: spelling })

const table = {
  /** Replies to wait for: R of a get, W of a put or delete. */
  replicas: {
    type: replicasFrom(1),
    read: { name: 'r', flags: '-r, --read', about: 'number of replicas that must respond' },
    write: { name: 'w', flags: '-w, --write', about: 'number of replicas that must acknowledge the write' },
    wire: 'byte',
    shares: 'nothing'
  },
  /** How many of these must come from primaries: PR or PW. */
  primaries: {
    type: replicasFrom(0),
    read: { name: 'pr', about: 'how many of those replicas must be owners rather than fallbacks' },
    write: { name: 'pw', about: 'how many of those replicas must be owners rather than fallbacks' },
    wire: 'byte',
    shares: 'nothing'
  },
  /** How many of these must have flushed the write: DW. */
  durable: {
    type: replicasFrom(0),
    write: { name: 'dw', about: 'how many of those replicas must have flushed the write to disk' },
    wire: 'byte',
    shares: 'nothing'
  },
  durability: {
    type: bucketSchema.durability.type,
    write: { name: 'durability', about: 'how durable the write must be before a replica acknowledges it' },
    wire: { shift: 6, codes: [undefined, 'committed', 'flushed'] },
    shares: 'read'
  },
  level: {
    type: { kind: 'choice', values: consistencyLevels },
    ...onBothSides({ name: 'consistency', about: 'named consistency level' }),
    wire: { shift: 3, codes: [undefined, ...consistencyLevels] },
    shares: 'nothing'
  },
  sloppy: {
    type: { kind: 'flag', usual: true },
    ...onBothSides({ name: 'sloppy', about: 'let fallback hosts respond in place of owners' }),
    wire: { shift: 1, codes: [true, false] },
    shares: 'nothing'
  },
  receipt: {
    type: { kind: 'flag', usual: false },
    ...onBothSides({ name: 'receipt', about: 'report which hosts responded to the request' }),
    wire: { shift: 2, codes: [false, true] },
    shares: 'read'
  }
} as const satisfies Readonly<Record<string, OptionRow>>

/** Options that travel as members of the request itself. */
export const timeoutOption = {
  name: 'timeout',
  about: 'request timeout in milliseconds',
  type: { kind: 'whole', min: 1, max: limits.requestTimeoutMsMax, unit: 'milliseconds' }
} as const
export const ttlOption = {
  name: 'ttl',
  about: 'time to live in seconds, such as 60 or 0.25; 0 means no expiry, and keep retains the current expiry time',
  expected: `a number of seconds from 0 to ${limits.ttlSecondsMax}, or keep`
} as const

/** As `ttlSeconds` of a request: the new value expires when the present one would. If there is none, the bucket decides. */
export const keepTtl = -1

/** The `ttlSeconds` of a request for a user's `ttl`; undefined if that is not valid. */
export function ttlSecondsFrom(ttl: unknown): number | undefined {
  if (ttl === 'keep') return keepTtl
  return typeof ttl === 'number' && ttl >= 0 && ttl <= limits.ttlSecondsMax ? ttl || limits.ttlSecondsMax : undefined
}

/** A user's `ttl` from its text. @returns the text itself if it is not a number */
export function ttlFromText(text: string): number | string {
  return /^\d{1,10}(?:\.\d{1,20})?$/.test(text) ? Number(text) : text
}

/** Whether hosts before wire version 10 can read a request's `ttlSeconds`. */
export function isWholeTtl(ttlSeconds: number): boolean {
  return ttlSeconds >= 0 && Number.isInteger(ttlSeconds)
}

type Table = typeof table
type ValueOf<T> = T extends { readonly values: readonly (infer V)[] } ? V : T extends { readonly kind: 'flag' } ? boolean : number
export type OptionMember = keyof Table
export type OptionValue = string | number | boolean
export type OptionValues = { readonly [M in keyof Table]?: ValueOf<Table[M]['type']> | undefined }
/** The options of one side, under the names that users write. */
export type NamedOptions<S extends Side> = {
  readonly [M in OptionMember as Table[M] extends Record<S, { name: infer N extends string }> ? N : never]?: OptionValues[M]
}

/** Shared by all requests without options, so that each layer recognises them with one comparison. */
export const noOptions: OptionValues = Object.freeze({})

export const optionRows = Object.entries<OptionRow>(table).map(([member, row]) => ({ member: member as OptionMember, ...row }))

export interface SpeltOption extends Spelling {
  readonly member: OptionMember
  readonly type: OptionType
}

const speltFor = (side: Side): readonly SpeltOption[] =>
  optionRows.flatMap(({ member, type, [side]: spelling }) => (spelling === undefined ? [] : [{ member, type, ...spelling }]))

export const optionsBySide = Object.freeze({ read: speltFor('read'), write: speltFor('write') })

/** Picks the options of one side from values that are listed under the names that users write. */
export function optionsFrom(side: Side, valueOf: (option: SpeltOption) => unknown): OptionValues {
  let options: Record<string, unknown> | undefined
  for (const option of optionsBySide[side]) {
    const value = valueOf(option)
    if (value !== undefined) (options ??= {})[option.member] = value
  }
  return options ?? noOptions
}

export function fits(type: OptionType, value: unknown): value is OptionValue {
  if (type.kind === 'whole') return Number.isInteger(value) && (value as number) >= type.min && (value as number) <= type.max
  return type.kind === 'flag' ? typeof value === 'boolean' : type.values.includes(value as string)
}

/** Completes "expected …" in an error. */
export function expectedOf(type: OptionType): string {
  if (type.kind !== 'whole') return type.kind === 'flag' ? 'true, false' : type.values.join(', ')
  const { min, max, unit, note } = type
  return `a whole number ${unit === undefined ? '' : `of ${unit} `}from ${min} to ${max}${note === undefined ? '' : `, ${note}`}`
}

/** The value that means the same as no value. */
export function usualOf(type: OptionType): OptionValue | undefined {
  return type.kind === 'whole' ? 0 : type.kind === 'flag' ? type.usual : undefined
}

function equalIn(rows: typeof optionRows): (one: OptionValues, other: OptionValues) => boolean {
  return (one, other) =>
    one === other || rows.every(({ member, type }) => (one[member] ?? usualOf(type)) === (other[member] ?? usualOf(type)))
}

/** Whether one message to a replica can serve both gets. */
export const mayShareRead = equalIn(optionRows.filter(({ shares }) => shares === 'nothing'))

/**
 * For a short path that handles only some options. All others, later ones included, send a request to the general path.
 * @returns a test whether a request sets no other options than these
 */
export function setsOnly(...members: readonly OptionMember[]): (options: OptionValues) => boolean {
  const areEqual = equalIn(optionRows.filter(({ member }) => !members.includes(member)))
  return options => areEqual(options, noOptions)
}
