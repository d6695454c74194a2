/** Values nested deeper than this, such as connections that refer to themselves, are not measured. */
const depthMax = 8

/** Approximate size of a message in bytes, for display: the length of its strings and buffers, plus 8 for each other value. */
export function messageSize(value: unknown, depth = 0): number {
  if (typeof value === 'string') return value.length
  if (typeof value !== 'object' || value === null) return 8
  if (ArrayBuffer.isView(value)) return value.byteLength
  if (depth === depthMax) return 0
  const prototype: unknown = Object.getPrototypeOf(value)
  if (!Array.isArray(value) && prototype !== null && prototype !== Object.prototype) return 8
  let size = 0
  for (const member of Object.values(value)) size += messageSize(member, depth + 1)
  return size
}
