/** How a type that msgpack lacks is sent as one that it has. The members of the result are converted in turn. */
export interface ValueForm {
  /** For a class, what `typeNameOf` gives for its instances. */
  readonly name: string
  pack(value: never): unknown
  /** @throws if no value has that plain form */
  unpack(plain: never): unknown
}

function form<T, P>(name: string, pack: (value: T) => P, unpack: (plain: P) => T): ValueForm {
  return { name, pack, unpack }
}

function viewForm(View: new (buffer: ArrayBuffer) => ArrayBufferView): ValueForm {
  return form(
    View.name,
    (view: ArrayBufferView) => Buffer.from(view.buffer, view.byteOffset, view.byteLength),
    bytes => new View(ownMemory(bytes))
  )
}

/** A copy, since the bytes are a view of a frame, and need not be aligned. */
function ownMemory(bytes: Uint8Array): ArrayBuffer {
  if (!ArrayBuffer.isView(bytes)) throw new TypeError('bytes are expected')
  return new Uint8Array(bytes).buffer
}

const errorClasses = [EvalError, RangeError, ReferenceError, SyntaxError, TypeError, URIError]

const error = form(
  'Error',
  ({ name, message, cause, stack }: Error) => [name, message, cause, stack] as const,
  ([name, message, cause, stack]) => {
    const copy = new (errorClasses.find(each => each.name === name) ?? Error)(message, cause === undefined ? {} : { cause })
    return Object.assign(copy, { stack }, copy.name === name ? {} : { name })
  }
)

/** Large ones are hexadecimal, which parses in linear time. */
const bigint = form(
  'bigint',
  (value: bigint) => (Number.isSafeInteger(Number(value)) ? Number(value) : value.toString(16)),
  plain =>
    typeof plain === 'number' ? BigInt(plain) : plain.startsWith('-') ? -BigInt(`0x${plain.slice(1)}`) : BigInt(`0x${plain}`)
)

const negativeZero = form('negative zero', Math.abs, () => -0)

/** UTF-8 cannot hold half of a surrogate pair, which `slice` may leave behind. */
const loneSurrogate = /\p{Surrogate}/u

const escapedText = form(
  'escaped text',
  (text: string) => JSON.stringify(text).slice(1, -1),
  escaped => JSON.parse(`"${escaped}"`) as string
)

/** An object with keys that `writePlain` or `readPlain` would refuse or change. */
const entries = form<object, [string, unknown][]>('list of entries', Object.entries, Object.fromEntries)

/** Keys and values alternate in one list, so that a map takes one level of nesting, like an object. */
const keysAndValues = form(
  'Map',
  (map: Map<unknown, unknown>) => [...map].flat(),
  list => {
    if (!Array.isArray(list) || list.length % 2 !== 0) throw new TypeError('keys and values are expected')
    const map = new Map()
    for (let at = 0; at < list.length; at += 2) map.set(list[at], list[at + 1])
    return map
  }
)

/** The index of a form is its code on the wire, so add new ones at the end. */
export const valueForms: readonly ValueForm[] = [
  bigint,
  negativeZero,
  escapedText,
  entries,
  error,
  form(
    'Date',
    (date: Date) => date.getTime(),
    ms => new Date(ms)
  ),
  keysAndValues,
  form(
    'Set',
    (set: Set<unknown>) => [...set],
    members => new Set(members)
  ),
  form(
    'RegExp',
    ({ source, flags }: RegExp) => [source, flags] as const,
    ([source, flags]) => new RegExp(source, flags)
  ),
  form<ArrayBuffer, Uint8Array>('ArrayBuffer', memory => Buffer.from(memory), ownMemory),
  ...[DataView, Int8Array, Uint8Array, Uint8ClampedArray, Int16Array, Uint16Array, Int32Array, Uint32Array].map(viewForm),
  ...[Float32Array, Float64Array, BigInt64Array, BigUint64Array].map(viewForm)
]

const formsByName = new Map(valueForms.map(each => [each.name, each]))

/** The built-in type of an object, such as `Map`. Unlike `instanceof`, this also works in Jest's sandbox. */
export function typeNameOf(value: object): string {
  return value.constructor === Object ? 'Object' : Object.prototype.toString.call(value).slice('[object '.length, -1)
}

/** @returns undefined if the value needs no form, or has none */
export function formOf(value: unknown): ValueForm | undefined {
  if (typeof value === 'string') return loneSurrogate.test(value) ? escapedText : undefined
  if (typeof value === 'bigint') return bigint
  if (typeof value !== 'object') return Object.is(value, -0) ? negativeZero : undefined
  if (value === null || Array.isArray(value) || Buffer.isBuffer(value)) return undefined
  if (value instanceof Error) return error
  return (
    formsByName.get(typeNameOf(value)) ?? (Object.keys(value).some(isOddKey) || looksLikeInstance(value) ? entries : undefined)
  )
}

/** msgpackr would take the object for an instance of a class, and call its member `toJSON`. */
function looksLikeInstance(value: object): boolean {
  return Object.hasOwn(value, 'constructor') && Object.hasOwn(value, 'toJSON')
}

function isOddKey(key: string): boolean {
  return key === '__proto__' || loneSurrogate.test(key)
}
