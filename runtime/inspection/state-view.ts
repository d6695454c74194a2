/** Maximum depth of nested values that are shown. */
const depthMax = 5
/** Maximum number of entries shown for each object, list, map or set. */
const entriesMax = 20
/** Maximum total number of values shown, so that a view stays small. */
const valuesMax = 1_000
const charactersMax = 100
/** Names of members whose values are never shown. */
const secretName = /token|secret|passw|credential/i

/**
 * A bounded copy of an actor's state, for display. For buffers it shows only the length, since they may hold users' values. For
 * class instances it shows only their figures, since they may belong to a library.
 * @param textOf converts strings in the state, such as keys in their internal form
 * @returns a value that JSON can express
 */
export function stateView(state: unknown, textOf: (text: string) => string = text => text): unknown {
  return new View(textOf).of(state, 0)
}

class View {
  readonly #textOf: (text: string) => string
  #values = 0

  constructor(textOf: (text: string) => string) {
    this.#textOf = textOf
  }

  of(value: unknown, depth: number): unknown {
    this.#values += 1
    switch (typeof value) {
      case 'string':
        return this.#text(value)
      case 'number':
        return Number.isFinite(value) ? value : String(value)
      case 'boolean':
        return value
      case 'object':
        return value === null ? null : this.#object(value, depth)
      default:
        return String(value).slice(0, charactersMax)
    }
  }

  #object(value: object, depth: number): unknown {
    if (ArrayBuffer.isView(value)) return `${value.byteLength} bytes`
    if (value instanceof Map) return this.#entries(value, value.size, depth)
    if (value instanceof Set || Array.isArray(value))
      return this.#list(value, Array.isArray(value) ? value.length : value.size, depth)
    const prototype: unknown = Object.getPrototypeOf(value)
    if (prototype !== null && prototype !== Object.prototype) return figuresOf(value)
    const members = Object.entries(value).filter(([, member]) => member !== undefined && typeof member !== 'function')
    return this.#entries(members, members.length, depth)
  }

  #entries(entries: Iterable<readonly [unknown, unknown]>, size: number, depth: number): unknown {
    if (this.#isFull(depth)) return entryCountText(size)
    const shown: [string, unknown][] = []
    for (const [name, value] of entries) {
      if (shown.length === entriesMax || this.#values >= valuesMax) break
      const text = this.#text(typeof name === 'object' && name !== null ? classOf(name) : String(name))
      shown.push([text, secretName.test(text) ? 'hidden' : this.of(value, depth + 1)])
    }
    if (shown.length < size) shown.push(['…', `${size - shown.length} more`])
    return Object.fromEntries(shown)
  }

  #list(items: Iterable<unknown>, size: number, depth: number): unknown {
    if (this.#isFull(depth)) return entryCountText(size)
    const shown: unknown[] = []
    for (const item of items) {
      if (shown.length === entriesMax || this.#values >= valuesMax) break
      shown.push(this.of(item, depth + 1))
    }
    return shown.length < size ? [...shown, `… ${size - shown.length} more`] : shown
  }

  #isFull(depth: number): boolean {
    return depth >= depthMax || this.#values >= valuesMax
  }

  #text(text: string): string {
    const shown = this.#textOf(text)
    return shown.length > charactersMax ? `${shown.slice(0, charactersMax)}…` : shown
  }
}

function entryCountText(size: number): string {
  return `${size} ${size === 1 ? 'entry' : 'entries'}`
}

/** The public numbers and flags of a class instance, and the sizes of its collections. */
function figuresOf(value: object): unknown {
  const figures: [string, unknown][] = []
  for (const [name, member] of Object.entries(value)) {
    if (figures.length === entriesMax) break
    if (typeof member === 'number' || typeof member === 'boolean') figures.push([name, member])
    else if (member instanceof Map || member instanceof Set) figures.push([name, entryCountText(member.size)])
    else if (Array.isArray(member)) figures.push([name, entryCountText(member.length)])
  }
  if ('size' in value && typeof value.size === 'number') figures.push(['size', value.size])
  return figures.length === 0 ? classOf(value) : { class: classOf(value), ...Object.fromEntries(figures) }
}

function classOf(value: object): string {
  return value.constructor?.name ?? 'object'
}
