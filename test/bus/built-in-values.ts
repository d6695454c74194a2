const stack = 'at a place'

/** Values that a structured clone keeps, and msgpack by itself does not. */
export const builtInValues: readonly unknown[] = [
  new Date(-1),
  new Map<unknown, unknown>([
    ['a', 1],
    [2, new Set([new Date(5)])],
    [{ key: 1n }, undefined]
  ]),
  new Set([1, '1']),
  7n,
  2n ** 53n + 1n,
  -(2n ** 200n),
  -0,
  '"🔔'.slice(0, 2),
  JSON.parse('{"__proto__":{"a":1}}'),
  { '\ud83d': 1 },
  { b: 1n, 2: new Date(2), 1: null, constructor: 'a', replyTo: 3n },
  /^a\/b$/giu,
  Object.assign(new RangeError('outer', { cause: Object.assign(new Error('inner'), { stack }) }), { stack }),
  new Uint8Array([1, 2]),
  new Uint8Array([1, 2]).buffer,
  new DataView(new Uint8Array([1, 2, 3]).buffer, 1),
  new Float64Array([0, 1.5, 3]).subarray(1, 2),
  new BigInt64Array([-1n])
]
