import { fault, type Fault, isFault } from './fault.ts'
import { limits } from './limits.ts'
import { bucketTypes } from './mergeable/bucket-type.ts'
import { unixTimeHint } from './unix-time.ts'
import { isObject, isWholeNumber } from './value-checks.ts'

/*
 * The properties of a bucket. Their type, defaults, checks, JSON schemas, help and documentation are derived from `bucketSchema`.
 * To add a property, add a row, and read it where it applies. The console may import this file, so it must not need Node.
 */

export type PropertyType =
  | {
      readonly kind: 'whole'
      /** `n`: the bucket's number of replicas. */
      readonly max: number | 'n'
      readonly unit?: string
      /** What 0 means. Without this, the lowest value is 1. */
      readonly zero?: string
    }
  | { readonly kind: 'choice'; readonly values: readonly string[] }
  | { readonly kind: 'name'; readonly check: (name: unknown) => Fault | undefined }

export interface PropertyRow {
  readonly type: PropertyType
  /** Applies unless the bucket or `setting` gives a value. */
  readonly default?: number | string
  /** The setting of a host that replaces the default. */
  readonly setting?: string
  /** Set if replies and `BucketProperties` lack the property until a user sets it. */
  readonly isOptional?: true
  /** One line, for OpenAPI and the manual. */
  readonly about: string
  /** Further sentences for the manual, in Markdown. */
  readonly more?: string
}

const presets = {
  'read-fast': (n: number) => ({ r: 1, w: n }),
  'write-fast': (n: number) => ({ r: n, w: 1 }),
  balanced: () => ({ r: 0, w: 0 })
}

const namePattern = /^[A-Za-z0-9][A-Za-z0-9_.-]{0,63}$/
const quorum = { kind: 'whole', max: 'n', zero: 'a quorum' } as const
const oneOf = <const V extends string>(...values: V[]) => ({ kind: 'choice', values }) as const
const limit = (unit: string, max: number) =>
  ({ type: { kind: 'whole', max, unit: `${unit} for each host`, zero: 'no limit' }, default: 0 }) as const

export const bucketSchema = {
  n: {
    type: { kind: 'whole', max: limits.replicasMax },
    default: 3,
    setting: 'replicas',
    about: 'Number of replicas of each key',
    more: 'While [a change of n](growing.md#change-a-buckets-replication-factor) is in progress, replies include the member `resizing`.'
  },
  r: { type: quorum, default: 0, setting: 'readQuorum', about: 'Number of replicas that must respond to a read' },
  w: { type: quorum, default: 0, setting: 'writeQuorum', about: 'Number of replicas that must acknowledge a write' },
  preset: {
    type: oneOf(...(Object.keys(presets) as (keyof typeof presets)[])),
    about: 'Sets r and w together: read-fast is r=1 and w=n, write-fast is r=n and w=1, and balanced uses a quorum for both'
  },
  resolver: {
    type: oneOf('siblings', 'last-write-wins'),
    default: 'siblings',
    setting: 'resolver',
    about: 'Whether to keep all concurrent values, or only the newest'
  },
  writes: {
    type: oneOf('add', 'replace'),
    default: 'add',
    isOptional: true,
    about: 'Whether a put without a context adds a concurrent value, or replaces all values as the set operation does'
  },
  ttl: {
    type: { kind: 'whole', max: 2 ** 31, unit: 'seconds', zero: 'none' },
    default: 0,
    about: 'Default time to live, for values that are written without one'
  },
  durability: {
    type: oneOf('flushed', 'committed'),
    default: 'flushed',
    setting: 'durability',
    about: 'How durable a write must be before a replica acknowledges it'
  },
  rate: {
    ...limit('requests per second', limits.requestsPerSecondMax),
    about: 'Maximum request rate',
    more: "Bursts of up to one second's worth of requests are allowed. Requests over the limit are refused with 429 `rate_limited`: see [limits](security.md#limits)."
  },
  bandwidth: {
    ...limit('bytes per second', limits.bytesPerSecondMax),
    isOptional: true,
    about: 'Maximum rate at which keys and values are read and written'
  },
  concurrency: {
    ...limit('requests in flight', limits.requestsInFlightMax),
    isOptional: true,
    about: 'Maximum number of concurrent requests'
  },
  watchers: {
    ...limit('open change feeds', limits.watchersMax),
    isOptional: true,
    about: 'Maximum number of change feeds. Each thread counts them separately'
  },
  retention: {
    type: { kind: 'whole', max: 2 ** 31, unit: 'seconds' },
    default: 86_400,
    isOptional: true,
    about: 'How long a consumer of changes can be disconnected or behind, and still resume without a gap',
    more: 'If a bucket has consumers, the names of its deleted keys are kept for this long: see [changes](operate-feeds.md#retention).'
  },
  backlog: {
    type: { kind: 'whole', max: 2 ** 40, unit: 'bytes for each host' },
    default: 256 * 1024 * 1024,
    isOptional: true,
    about: 'Maximum size of the list of changes that is kept for consumers',
    more: 'Each changed key takes about 60 bytes plus the length of its name. A consumer that falls further behind than this gets a gap.'
  },
  compression: {
    type: oneOf('none', 'deflate'),
    default: 'none',
    about: 'Whether new values are compressed before they are sent to the replicas',
    more: 'Values from 512 bytes to 64 KiB are compressed if that saves at least an eighth of their size. Compression is transparent to clients. It is worth the CPU time for text of a few KB, or with a slow network. With `none`, hosts compress values later, when they store them on disk.'
  },
  type: {
    type: oneOf(...bucketTypes),
    default: 'plain',
    isOptional: true,
    about:
      'Type of the bucket. It can be changed while the bucket is empty, but a consistent bucket stays consistent until it is dropped',
    more: 'See [consistent buckets](consistency.md#consistent-buckets) and [values that merge](data-types.md).'
  },
  jobs: {
    type: oneOf('off', 'on'),
    default: 'off',
    isOptional: true,
    about:
      'Whether the bucket’s values can have jobs. It can be turned on only for a consistent bucket, and stays on until the bucket is dropped',
    more: '`store.withJobs` turns it on if the bucket is empty: see [jobs](jobs.md).'
  },
  merge: {
    type: { kind: 'name', check: resolverNameFault },
    isOptional: true,
    about: 'Name of the merge function that TypeScript clients apply to concurrent values',
    more: 'Hosts and other clients do not use it: see [merge functions](typescript.md#merge-functions).'
  }
} as const satisfies Readonly<Record<string, PropertyRow>>

type Schema = typeof bucketSchema
type ValueOf<T> = T extends { values: readonly (infer V)[] } ? V : T extends { kind: 'whole' } ? number : string
/** A preset is only a way to set other properties. */
type Values = { readonly [P in Exclude<keyof Schema, 'preset'>]: ValueOf<Schema[P]['type']> }
type OptionalName = { [P in keyof Values]: Schema[P] extends { isOptional: true } ? P : never }[keyof Values]

/** Properties of a bucket. They apply unless the request sets its own. */
export interface BucketProperties extends Omit<Values, OptionalName>, Partial<Pick<Values, OptionalName>> {
  /** Set with the type `consistent`: the datacenter whose hosts vote. Users neither set it nor see it. */
  readonly home?: string
  /** Only in the table's `handoverEntry`: uids of the hosts of the datacenter that is closed to writes. */
  readonly closed?: readonly number[]
  /** Only there, too: the version of the last handover that was completed. */
  readonly handedOver?: number
}

/** Properties to change; null resets one to the cluster's default. */
export type PropertyChanges = { readonly [P in keyof Schema]?: ValueOf<Schema[P]['type']> | null | undefined }

/** All that a user can set, in the order in which it is shown. */
export const propertyRows = Object.entries<PropertyRow>(bucketSchema).map(([name, row]) => ({ name, ...row }))
export const propertyNames = propertyRows.map(({ name }) => name)

/** The properties of a bucket if neither it nor the host's settings give any. */
export const bucketDefaults = Object.freeze(
  Object.fromEntries(
    propertyRows.filter(row => row.default !== undefined && row.isOptional !== true).map(row => [row.name, row.default])
  )
) as unknown as BucketProperties

/** Completes "expected …" in an error. @param n the bucket's n, if it is known */
export function allowedValues(type: PropertyType, n?: number): string {
  if (type.kind !== 'whole') return type.kind === 'choice' ? type.values.join(' or ') : 'a name'
  const { max, unit, zero } = type
  const range = `from 1 to ${max === 'n' && n !== undefined ? `n (${n})` : max}${zero === undefined ? '' : `, or 0 for ${zero}`}`
  return `a whole number ${unit === undefined ? '' : `of ${unit}, `}${range}`
}

/** A few words on the values of a property, for help; '' if there is nothing to say. */
export function hintOf(type: PropertyType): string {
  if (type.kind !== 'whole') return type.kind === 'choice' ? type.values.join(', ') : 'a name'
  return [type.unit ?? [], type.zero === undefined ? [] : `0: ${type.zero}`].flat().join(', ')
}

function jsonSchemaOf({ type, about }: PropertyRow): Readonly<Record<string, unknown>> {
  if (type.kind !== 'whole') return { type: 'string', ...(type.kind === 'choice' && { enum: type.values }), description: about }
  const description = hintOf(type) === '' ? about : `${about} (${hintOf(type)})`
  return {
    type: 'integer',
    minimum: type.zero === undefined ? 1 : 0,
    ...(type.max !== 'n' && { maximum: type.max }),
    description
  }
}

/** JSON schemas of the members of a reply. */
export const propertySchemas = Object.fromEntries(
  propertyRows.filter(({ name }) => name !== 'preset').map(row => [row.name, jsonSchemaOf(row)])
)

/** JSON schemas of the members of a change. */
export const changeSchemas = Object.fromEntries(
  propertyRows.map(row => [row.name, { anyOf: [jsonSchemaOf(row), { type: 'null' }] }])
)

/** A user's changes to a bucket's properties. */
export interface BucketChange {
  readonly properties: Partial<BucketProperties>
  /** Properties that return to the cluster's defaults. */
  readonly cleared: readonly (keyof BucketProperties)[]
}

/**
 * Validates properties sent by a user; null clears one.
 * @param before the bucket's current properties, or the cluster's defaults
 * @returns a fault that names the first invalid one
 */
export function bucketChangeOf(input: unknown, before: BucketProperties, defaults: BucketProperties): BucketChange | Fault {
  if (!isObject(input)) return fault('bad_request', 'bucket properties must be a JSON object')
  const cleared: (keyof BucketProperties)[] = []
  for (const name of Object.keys(input).filter(each => input[each] === null)) {
    if (!propertyNames.includes(name)) return unknownProperty(name)
    if (name === 'preset') cleared.push('r', 'w')
    else cleared.push(name as keyof Values)
  }
  // The limits of other properties depend on n, so it is checked first.
  const n = (input['n'] ?? (cleared.includes('n') ? defaults : before).n) as number
  const invalid = valueFault('n', n, n)
  if (invalid !== undefined) return invalid
  const properties = {}
  for (const [name, value] of Object.entries(input).filter(([, each]) => each !== null)) {
    const wrong = propertyNames.includes(name) ? valueFault(name as keyof Schema, value, n) : unknownProperty(name)
    if (wrong !== undefined) return wrong
    Object.assign(properties, name === 'preset' ? presets[value as keyof typeof presets](n) : { [name]: value })
  }
  return { properties, cleared }
}

/**
 * Whether a bucket already has all the given properties. A reset to the cluster's default counts as a change, since the
 * properties do not show which of them are the bucket's own.
 */
export function hasProperties(present: BucketProperties, input: unknown): boolean {
  const change = bucketChangeOf(input, present, present)
  if (isFault(change) || change.cleared.length > 0) return false
  const rows: Readonly<Record<string, PropertyRow>> = bucketSchema
  return Object.entries(change.properties).every(
    ([name, value]) => value === (present[name as keyof Values] ?? rows[name]!.default)
  )
}

function valueFault(name: keyof Schema, value: unknown, n: number): Fault | undefined {
  const { type }: PropertyRow = bucketSchema[name]
  if (type.kind === 'name') {
    const wrong = type.check(value)
    return wrong && { ...wrong, detail: `bucket property ${name}: ${wrong.detail}` }
  }
  const fits =
    type.kind === 'choice'
      ? type.values.includes(value as string)
      : isWholeNumber(value, type.zero === undefined ? 1 : 0, type.max === 'n' ? n : type.max)
  if (fits) return undefined
  const hint = type.kind === 'whole' && type.unit === 'seconds' ? unixTimeHint(value) : ''
  return fault(
    'bad_request',
    `bucket property ${name} is ${JSON.stringify(value)?.slice(0, 80)}: expected ${allowedValues(type, n)}${hint}`
  )
}

function unknownProperty(name: string): Fault {
  const shown = JSON.stringify(name.slice(0, 64))
  return fault('bad_request', `bucket property ${shown} is unknown: use one of ${propertyNames.join(', ')}`)
}

/** Validates the name of a merge function. Applications register these names, and buckets refer to them. */
export function resolverNameFault(name: unknown): Fault | undefined {
  if (typeof name === 'string' && namePattern.test(name)) return undefined
  const shown = JSON.stringify(name)?.slice(0, 80)
  return fault(
    'bad_request',
    `${shown} is not a valid name for a merge function: use 1 to 64 characters from A-Z a-z 0-9 _ . -, beginning with a letter or digit`
  )
}
