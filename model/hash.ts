import xxhash from 'xxhash-wasm'

type Hash = (bytes: Uint8Array, seed: number) => number

/** XXH32 in WebAssembly. It is loaded late, so that threads that hash little do not pay for it. */
let quick: Hash | undefined
let isSettled = false
/** Bytes of long inputs that are still hashed without it. */
let bytesBeforeLoad = 256 * 1024

/** Above this many bytes, copying the input into WebAssembly pays off. */
const wasmBytesMin = 256

/**
 * Loads the WebAssembly version now. Without it hashes are the same, but slower for long inputs.
 * @returns whether it is available
 */
export async function loadQuickHash(): Promise<boolean> {
  isSettled = true
  quick = await xxhash().then(
    wasm => wasm.h32Raw,
    () => undefined
  )
  return quick !== undefined
}

/** Prevents this thread from loading the WebAssembly version: V8 reserves 10 GB of address space for each WebAssembly memory. */
export function forgoQuickHash(): void {
  isSettled = true
}

const prime1 = 0x9e3779b1 | 0
const prime2 = 0x85ebca77 | 0
const prime3 = 0xc2b2ae3d | 0
const prime4 = 0x27d4eb2f | 0
const prime5 = 0x165667b1 | 0
/** The seed for the upper bits of `hash53`. */
const highSeed = 0x51ed270b

/** Holds a copy of a short input. Copying it takes less time than creating a view of it, or than reading it byte by byte. */
const copy = new Uint8Array(2 * wasmBytesMin)
const copyView = new DataView(copy.buffer)

/** @returns a view that is valid until the next call */
function viewOf(bytes: Uint8Array): DataView {
  // The buffer that LMDB reuses has a `length` below its real size, and `set` would copy all of it.
  if (bytes.byteLength > copy.length) return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  copy.set(bytes)
  return copyView
}

/**
 * XXH32 of `bytes`, or of a range of them.
 * @param seed unsigned 32 bits
 * @param end at most the length of `bytes`; this is not checked
 * @returns unsigned 32 bits
 * @see Collet, xxHash specification 0.1.1, section "XXH32 algorithm"
 */
export function hash32(bytes: Uint8Array, seed: number, start = 0, end = bytes.length): number {
  const length = end - start
  if (length >= wasmBytesMin) {
    if (quick !== undefined) return quick(length === bytes.byteLength ? bytes : bytes.subarray(start, end), seed >>> 0)
    bytesBeforeLoad -= length
    if (!isSettled && bytesBeforeLoad < 0) void loadQuickHash()
  }
  return hashOfView(viewOf(bytes), seed | 0, start, end) >>> 0
}

/** XXH32 of a text that has one byte in each character, with the seed 0. */
export function hashOfLatin1(text: string): number {
  if (text.length >= wasmBytesMin) return hash32(Buffer.from(text, 'latin1'), 0)
  for (let at = 0; at < text.length; at++) copy[at] = text.charCodeAt(at)
  return hashOfView(copyView, 0, 0, text.length) >>> 0
}

/** @param seed signed, as is the result: V8 would allocate an object for each number above 2^31 - 1 */
function hashOfView(view: DataView, seed: number, start: number, end: number): number {
  const length = end - start
  let at = start
  let hash: number
  if (length >= 16) {
    let a = (seed + prime1 + prime2) | 0
    let b = (seed + prime2) | 0
    let c = seed
    let d = (seed - prime1) | 0
    for (const last = end - 16; at <= last; at += 16) {
      a = lane(a, view.getInt32(at, true))
      b = lane(b, view.getInt32(at + 4, true))
      c = lane(c, view.getInt32(at + 8, true))
      d = lane(d, view.getInt32(at + 12, true))
    }
    hash = (rotate(a, 1) + rotate(b, 7) + rotate(c, 12) + rotate(d, 18)) | 0
  } else {
    hash = (seed + prime5) | 0
  }
  hash = (hash + length) | 0
  for (const last = end - 4; at <= last; at += 4) {
    hash = Math.imul(rotate((hash + Math.imul(view.getInt32(at, true), prime3)) | 0, 17), prime4)
  }
  for (; at < end; at++) {
    hash = Math.imul(rotate((hash + Math.imul(view.getUint8(at), prime5)) | 0, 11), prime1)
  }
  return mixed(hash) | 0
}

/**
 * A digest of `bytes` that a double holds exactly: 32 bits with one seed and 21 bits with another.
 * @param end as for `hash32`
 * @returns 0 ≤ digest < 2^53
 */
export function hash53(bytes: Uint8Array, start = 0, end = bytes.length): number {
  if (end - start >= wasmBytesMin) return joined(hash32(bytes, highSeed, start, end), hash32(bytes, 0, start, end))
  const view = viewOf(bytes)
  return joined(hashOfView(view, highSeed, start, end), hashOfView(view, 0, start, end))
}

function joined(high: number, low: number): number {
  return (high & 0x1fffff) * 0x1_0000_0000 + (low >>> 0)
}

/**
 * Mixes two 32-bit words into one. Used for walks and scores over numbers that are already hashes.
 * @returns unsigned 32 bits
 */
export function mix32(a: number, b: number): number {
  let hash = (Math.imul(rotate((prime5 + 8 + Math.imul(a, prime3)) | 0, 17), prime4) + Math.imul(b, prime3)) | 0
  hash = Math.imul(rotate(hash, 17), prime4)
  return mixed(hash)
}

function mixed(value: number): number {
  let hash = Math.imul(value ^ (value >>> 15), prime2)
  hash = Math.imul(hash ^ (hash >>> 13), prime3)
  return (hash ^ (hash >>> 16)) >>> 0
}

/** Adds a word to one of the four sums. */
function lane(sum: number, word: number): number {
  return Math.imul(rotate((sum + Math.imul(word, prime2)) | 0, 13), prime1)
}

function rotate(value: number, bits: number): number {
  return (value << bits) | (value >>> (32 - bits))
}

/** XXH32 of a text's UTF-8 bytes, with the seed 0. Placement and storage keys depend on it. */
export function hashOfText(text: string): number {
  return hash32(new TextEncoder().encode(text), 0)
}
