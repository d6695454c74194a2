/** Limit on the pages that one read spans. */
export const runPagesMax = 1_024
/** Reading this many pages in vain takes about as long as one more request to a network disk. */
const gapPagesMax = 32

/** Pages of the table that are to be read. It takes one bit for each page of the file: 32 MiB for 1 TiB. */
export class PageSet {
  readonly #bits: Uint8Array
  #isEmpty = true

  constructor(pages: number) {
    this.#bits = new Uint8Array(Math.ceil(pages / 8))
  }

  get isEmpty(): boolean {
    return this.#isEmpty
  }

  add(page: number): void {
    this.#bits[Math.floor(page / 8)]! |= 1 << (page % 8)
    this.#isEmpty = false
  }

  /** All pages in ascending order, in groups that are close enough for one read. */
  *runs(): Generator<readonly number[]> {
    const run: number[] = []
    for (let at = 0; at < this.#bits.length; at++)
      for (let bits = this.#bits[at]!, page = 8 * at; bits !== 0; bits >>= 1, page++) {
        if ((bits & 1) === 0) continue
        if (run.length > 0 && (page - run.at(-1)! > gapPagesMax || page - run[0]! >= runPagesMax)) yield run.splice(0)
        run.push(page)
      }
    if (run.length > 0) yield run
  }
}
