/** Size of a dictionary. Higher: slower packing of large records, for each of which LZ4 indexes the dictionary. */
const dictionaryBytesMax = 2_000
/** Only the start of a larger sample is examined. */
const sampleBytesMax = 2_048
/** A gram is a run of this many bytes. */
const gramBytes = 6
const hashBits = 18
/** A gram is common if this share of the samples has it. */
const commonShare = 1 / 6
/** A stretch enters a dictionary only if this many samples hold all of it. So a dictionary keeps nothing of a single key. */
const sharersMin = 8

/**
 * Makes the content of a dictionary. Stretches are runs of common grams. They are taken by the bytes that they cover in all
 * samples, and only if they add a gram.
 * @param samples payloads of different keys
 * @returns undefined if the samples share nothing
 */
export function sharedStretches(samples: readonly Uint8Array[]): Buffer | undefined {
  const texts = samples.map(sample => Buffer.from(sample.subarray(0, sampleBytesMax)).toString('latin1'))
  const holders = holdersOfGrams(texts)
  const sharers = new Map<string, number>()
  for (const text of texts)
    for (const stretch of stretchesIn(text, gram => holders[gram]! >= commonShare * texts.length))
      sharers.set(stretch, (sharers.get(stretch) ?? 0) + 1)
  const ranked = [...sharers].filter(([, count]) => count >= sharersMin).sort(([a, m], [b, n]) => n * b.length - m * a.length)
  let taken = ''
  for (const [stretch] of ranked) {
    const grams = gramsOf(stretch)
    if (grams.every(gram => holders[gram] === 0)) continue
    taken += stretch.slice(0, dictionaryBytesMax - taken.length)
    for (const gram of grams) holders[gram] = 0
  }
  // LZ4 reads eight bytes at a time, and indexes none that are closer to the end.
  return taken === '' ? undefined : Buffer.from(taken + '\0'.repeat(8), 'latin1')
}

/** The hash of the gram at each position. */
function gramsOf(text: string): Uint32Array {
  const grams = new Uint32Array(Math.max(0, text.length - gramBytes + 1))
  for (let at = 0; at < grams.length; at++) {
    let hash = 1
    for (let byte = 0; byte < gramBytes; byte++) hash = Math.imul(hash ^ text.charCodeAt(at + byte), 0x9e3779b1)
    grams[at] = hash >>> (32 - hashBits)
  }
  return grams
}

/** How many of the texts have each gram. */
function holdersOfGrams(texts: readonly string[]): Uint16Array {
  const holders = new Uint16Array(2 ** hashBits)
  const lastHolder = new Int16Array(2 ** hashBits).fill(-1)
  for (const [index, text] of texts.entries()) {
    for (const gram of gramsOf(text)) {
      if (lastHolder[gram] !== index) holders[gram]!++
      lastHolder[gram] = index
    }
  }
  return holders
}

function stretchesIn(text: string, isCommon: (gram: number) => boolean): Set<string> {
  const grams = gramsOf(text)
  const stretches = new Set<string>()
  for (let from = 0, at = 0; at <= grams.length; at++) {
    if (at < grams.length && isCommon(grams[at]!)) continue
    if (at > from) stretches.add(text.slice(from, at - 1 + gramBytes))
    from = at + 1
  }
  return stretches
}
