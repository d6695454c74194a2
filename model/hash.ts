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

/**
 * XXH32 of `bytes`, or of a range of them.
 * @param seed unsigned 32 bits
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
  let at = start
  let hash: number
  if (length >= 16) {
    let a = (seed + prime1 + prime2) | 0
    let b = (seed + prime2) | 0
    let c = seed | 0
    let d = (seed - prime1) | 0
    for (const last = end - 16; at <= last; at += 16) {
      a = lane(a, bytes, at)
      b = lane(b, bytes, at + 4)
      c = lane(c, bytes, at + 8)
      d = lane(d, bytes, at + 12)
    }
    hash = (rotate(a, 1) + rotate(b, 7) + rotate(c, 12) + rotate(d, 18)) | 0
  } else {
    hash = (seed + prime5) | 0
  }
  hash = (hash + length) | 0
  for (const last = end - 4; at <= last; at += 4) {
    hash = Math.imul(rotate((hash + Math.imul(wordAt(bytes, at), prime3)) | 0, 17), prime4)
  }
  for (; at < end; at++) {
    hash = Math.imul(rotate((hash + Math.imul(bytes[at]!, prime5)) | 0, 11), prime1)
  }
  return mixed(hash)
}

/**
 * A digest of `bytes` that a double holds exactly: 32 bits with one seed and 21 bits with another.
 * @returns 0 ≤ digest < 2^53
 */
export function hash53(bytes: Uint8Array, start = 0, end = bytes.length): number {
  return (hash32(bytes, 0x51ed270b, start, end) & 0x1fffff) * 0x1_0000_0000 + hash32(bytes, 0, start, end)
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

export function wordAt(bytes: Uint8Array, at: number): number {
  return bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)
}

/** Adds a word to one of the four sums. */
function lane(sum: number, bytes: Uint8Array, at: number): number {
  return Math.imul(rotate((sum + Math.imul(wordAt(bytes, at), prime2)) | 0, 13), prime1)
}

function rotate(value: number, bits: number): number {
  return (value << bits) | (value >>> (32 - bits))
}

/** XXH32 of a text's UTF-8 bytes, with the seed 0. Placement and storage keys depend on it. */
export function hashOfText(text: string): number {
  return hash32(new TextEncoder().encode(text), 0)
}
