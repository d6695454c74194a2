import { endOfString, isEndOfScalar, isSpace } from '../model/json-text.ts'

/** A number in a JSON text. */
export interface PlacedNumber {
  /** Path such as `items[2].id`; '' if the number is the whole text. */
  readonly path: string
  readonly text: string
}

/** Most digits of a number in exponent notation that becomes a BigInt. */
const bigintDigitsMax = 400
/** A double preserves 15 digits, so shorter numbers without an exponent need no check. */
const longNumber = /(?:^|[\s:,[])-?(?:[\d.]{16}|[\d.]+[eE])/
const numberParts = /^(-?)(\d+)(?:\.(\d+))?(?:[eE]([+-]?\d+))?$/
const plainName = /^[A-Za-z_$][\w$]*$/

/** Whether `JSON.parse` may change a number of this text. Cheap, and reliable if the result is false. */
export function mayRound(text: string): boolean {
  return longNumber.test(text)
}

/**
 * Numbers that `JSON.parse` followed by `JSON.stringify` would change: those beyond 2^53, beyond the range of a double, or with
 * too many digits for one.
 * @param text valid JSON @param bigints whether integers are parsed as BigInt, which preserves them
 */
export function roundedNumbersOf(text: string, bigints: boolean): PlacedNumber[] {
  const rounded: PlacedNumber[] = []
  visitScalars(text, (path, scalar) => {
    if (isNumber(scalar) && !isExact(scalar) && !(bigints && typeof numberOf(scalar) === 'bigint'))
      rounded.push({ path: path(), text: scalar })
  })
  return rounded
}

/** The first number that a double would change, or that is an integer beyond 2^53. @param text valid JSON */
export function unsafeNumberIn(text: string): PlacedNumber | undefined {
  let found: PlacedNumber | undefined
  visitScalars(text, (path, scalar) => {
    if (isNumber(scalar) && (!isExact(scalar) || typeof numberOf(scalar) === 'bigint')) found ??= { path: path(), text: scalar }
  })
  return found
}

/**
 * Finds a number that was read inexactly and would be written back changed. Either its place holds another number, or its rounded
 * value appears elsewhere.
 * @param written valid JSON
 */
export function changedNumberIn(written: string, rounded: readonly PlacedNumber[]): PlacedNumber | undefined {
  const places = new Map<string, string>()
  const decimals = new Set<string>()
  visitScalars(written, (path, scalar) => {
    if (!isNumber(scalar) && scalar !== 'null') return
    const decimal = decimalOf(scalar)
    places.set(path(), decimal)
    if (scalar !== 'null') decimals.add(decimal)
  })
  return rounded.find(({ path, text }) => {
    const before = decimalOf(text)
    const now = places.get(path)
    // Numbers beyond the range of a double are written as null.
    if (now !== undefined) return now !== before && (now !== 'null' || !Number.isFinite(Number(text)))
    return !decimals.has(before) && decimals.has(decimalOf(String(Number(text))))
  })
}

/** Like `JSON.parse`, but integers beyond 2^53 become BigInt. @throws {SyntaxError} */
export function parseWithBigints(text: string): unknown {
  const parsed: unknown = JSON.parse(text)
  if (!mayRound(text)) return parsed
  let top: unknown
  const containers: object[] = []
  const put = (name: string | number | undefined, value: unknown) => {
    const container = containers.at(-1)
    if (container === undefined) top = value
    // A plain assignment to `__proto__` would set the prototype.
    else Object.defineProperty(container, name!, { value, configurable: true, enumerable: true, writable: true })
  }
  visit(text, {
    open(name, isArray) {
      const container = isArray ? [] : {}
      put(name, container)
      containers.push(container)
    },
    close: () => void containers.pop(),
    scalar: (name, scalar) => put(name, isNumber(scalar) ? numberOf(scalar) : JSON.parse(scalar))
  })
  return top
}

/** Like `JSON.stringify`, but a BigInt becomes a JSON integer. @returns undefined if the value has no JSON form */
export function stringifyWithBigints(value: unknown): string | undefined {
  for (let mark = 0; ; mark += 1) {
    let bigints = 0
    const text: string | undefined = JSON.stringify(value, function (this: Record<string, unknown>, name, given: unknown) {
      // `given` is the result of `toJSON`, which some programs define for BigInt.
      const original = this[name]
      if (typeof original !== 'bigint') return given
      bigints += 1
      return `bigint-${mark}:${original}`
    })
    if (bigints === 0) return text
    let replaced = 0
    const exact = text.replace(new RegExp(`"bigint-${mark}:(-?\\d+)"`, 'g'), (_, digits: string) => {
      replaced += 1
      return digits
    })
    // If the counts differ, a string in the value looks like the marker, so another marker is tried.
    if (replaced === bigints) return exact
  }
}

interface Visitor {
  /** @param name name of a member, index of an element, or undefined at the top level */
  open(name: string | number | undefined, isArray: boolean): void
  close(): void
  /** @param scalar the value as JSON */
  scalar(name: string | number | undefined, scalar: string): void
}

/**
 * Visits valid JSON in order. It does not recurse, since values may be nested very deeply; parsers such as lossless-json overflow
 * the stack where `JSON.parse` does not.
 */
function visit(text: string, visitor: Visitor): void {
  /** Index of the current element for each open container; -1 for an object. */
  const indexes: number[] = []
  let name: string | number | undefined
  let isNameNext = false
  for (let at = 0; at < text.length; ) {
    const code = text.charCodeAt(at)
    const isArray = code === 0x5b
    if (isArray || code === 0x7b) {
      visitor.open(name, isArray)
      indexes.push(isArray ? 0 : -1)
      name = 0
      isNameNext = !isArray
      at += 1
    } else if (code === 0x5d || code === 0x7d) {
      indexes.pop()
      visitor.close()
      isNameNext = false
      at += 1
    } else if (code === 0x2c) {
      const index = indexes.at(-1)!
      isNameNext = index < 0
      if (index >= 0) name = indexes[indexes.length - 1] = index + 1
      at += 1
    } else if (code === 0x3a || isSpace(code)) {
      at += 1
    } else {
      let end = at + 1
      if (code === 0x22) end = endOfString(text, at)
      else while (end < text.length && !isEndOfScalar(text.charCodeAt(end))) end += 1
      const scalar = text.slice(at, end)
      if (isNameNext) name = JSON.parse(scalar) as string
      else visitor.scalar(name, scalar)
      isNameNext = false
      at = end
    }
  }
}

/** @param onScalar receives a function that builds the path, because the path is rarely needed */
function visitScalars(text: string, onScalar: (path: () => string, scalar: string) => void): void {
  const names: (string | number | undefined)[] = []
  visit(text, {
    open: name => void names.push(name),
    close: () => void names.pop(),
    scalar: (name, scalar) => onScalar(() => pathOf([...names, name]), scalar)
  })
}

function pathOf(names: readonly (string | number | undefined)[]): string {
  let path = ''
  for (const name of names) {
    if (name === undefined) continue
    if (typeof name === 'number') path += `[${name}]`
    else if (plainName.test(name)) path += path === '' ? name : `.${name}`
    else path += `[${JSON.stringify(name)}]`
  }
  return path
}

function isNumber(scalar: string): boolean {
  const code = scalar.charCodeAt(0)
  return code === 0x2d || (code >= 0x30 && code <= 0x39)
}

function isExact(number: string): boolean {
  return !mayRound(number) || decimalOf(number) === decimalOf(String(Number(number)))
}

/** A BigInt for integers that a number cannot represent exactly. */
function numberOf(text: string): number | bigint {
  const number = Number(text)
  if (Number.isSafeInteger(number)) return number
  if (!/[.eE]/.test(text)) return BigInt(text)
  if (isExact(text)) return number
  const [, sign, digits, exponent] = /^(-?)(\d+)e(-?\d+)$/.exec(decimalOf(text)) ?? []
  const zeros = Number(exponent)
  if (digits === undefined || zeros < 0 || digits.length + zeros > bigintDigitsMax) return number
  return BigInt(`${sign}${digits}${'0'.repeat(zeros)}`)
}

/** Normalised spelling of a number: its digits without leading and trailing zeros, and the exponent. */
function decimalOf(number: string): string {
  const parts = numberParts.exec(number)
  if (parts === null) return number
  const [, sign, whole = '', fraction = '', exponent = '0'] = parts
  const digits = whole + fraction
  let start = 0
  let end = digits.length
  while (start < end && digits.charCodeAt(start) === 0x30) start += 1
  while (start < end && digits.charCodeAt(end - 1) === 0x30) end -= 1
  if (start === end) return '0'
  return `${sign}${digits.slice(start, end)}e${BigInt(exponent) + BigInt(whole.length - end)}`
}
