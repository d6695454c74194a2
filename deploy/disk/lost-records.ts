import { appendFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { bucketOf, type Key, keyBytesOf } from '../../model/key.ts'
import { lossFindings } from '../../ops/findings/log-findings.ts'
import { HeldDirectory } from '../../storage/directory/held-directory.ts'
import { failureOf } from '../../storage/directory/pinned-files.ts'

/** What a data thread tells the main thread: see `VnodeResources.onLost`. */
export const recordLost = 'record-lost'

/** Beyond this size of the file, only the log names further keys. */
const fileBytesMax = 1024 * 1024

/** Lists the keys of dropped records in the file `lost-records`. They are reported for as long as it exists, also by later runs. */
export class LostRecords {
  readonly #path: string
  readonly #warn: (text: string) => void
  /** The disk refused a line, so the loss is reported until this run ends. */
  #hasUnlisted = false

  /** @param warn warns the program that embeds the host, if there is one */
  constructor(data: string, warn: (text: string) => void) {
    this.#path = join(data, 'lost-records')
    this.#warn = text => warn(`in ${data}, ${text}`)
    this.#report()
  }

  get hasAny(): boolean {
    return this.#hasUnlisted || this.#fileBytes() > 0
  }

  add(key: Key): void {
    const isKnown = this.hasAny
    const line = JSON.stringify({
      bucket: bucketOf(key),
      key: keyBytesOf(key).toString(),
      key_base64: keyBytesOf(key).toString('base64')
    })
    const failure = failureOf(() => {
      HeldDirectory.checkAround(this.#path)
      if (this.#fileBytes() < fileBytesMax) appendFileSync(this.#path, `${line}\n`, { mode: 0o600, flush: !isKnown })
    })
    this.#hasUnlisted ||= failure !== undefined
    if (!isKnown) this.#report()
  }

  #fileBytes(): number {
    try {
      return statSync(this.#path).size
    } catch {
      return 0
    }
  }

  #report(): void {
    for (const { detail, remedy } of lossFindings(this.hasAny)) this.#warn(`${detail}: ${remedy}`)
  }
}
