import { isSharedArrayBuffer, isTypedArray } from 'node:util/types'
import type { Envelope, Message } from '../../bus/bus.ts'
import { PortBus } from './port-bus.ts'

/** The bus between the threads of an application. It copies each message in `send`, so the sender may change it afterwards. */
export class CopyingPortBus extends PortBus {
  override send(envelope: Envelope): boolean {
    let message: Message
    try {
      message = copyOf(envelope.message)
    } catch {
      this.uncopied(envelope.message)
      return true
    }
    return super.send({ ...envelope, message })
  }
}

/**
 * Copies the usual types itself. A structured clone takes microseconds, and copies all the memory that a view is part of: the
 * chunks of a file would each take the whole file with them.
 */
function copyOf(message: Message): Message {
  const copies = new Map<object, unknown>()
  let hasOtherTypes = false
  const keep = <T>(original: object, copied: T): T => {
    copies.set(original, copied)
    return copied
  }
  const copy = (value: unknown): unknown => {
    if (typeof value !== 'object' || value === null) return value
    if (copies.has(value)) return copies.get(value)
    if (value.constructor === Object) {
      const members = keep<Record<string, unknown>>(value, { ...value })
      for (const name of Object.keys(members)) members[name] = copy(members[name])
    } else if (Array.isArray(value) && Object.values(value).length === value.length) {
      const list = keep<unknown[]>(value, [])
      for (const each of value) list.push(copy(each))
    } else if (value instanceof Map) {
      const map = keep(value, new Map())
      for (const [key, each] of value) map.set(copy(key), copy(each))
    } else if (value instanceof Set) {
      const set = keep(value, new Set())
      for (const each of value) set.add(copy(each))
    } else if (value instanceof Date) keep(value, new Date(value))
    // This `slice` serves all typed arrays, whereas that of Buffer does not copy.
    else if (isTypedArray(value)) keep(value, isSharedArrayBuffer(value.buffer) ? value : Uint8Array.prototype.slice.call(value))
    else hasOtherTypes = true
    return copies.get(value)
  }
  const copied = copy(message) as Message
  return hasOtherTypes ? structuredClone(message) : copied
}
