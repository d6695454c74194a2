import { ageOf } from '../ops/age-text.ts'
import { isFault } from '../model/fault.ts'
import { type Terminal, UsageError } from './terminal.ts'

/** @throws {UsageError} `--since` or `--until` is not a valid age */
export function checkAges(
  { clock }: Terminal,
  { since, until }: { readonly since?: string | undefined; readonly until?: string | undefined }
): void {
  for (const [name, text] of Object.entries({ '--since': since, '--until': until })) {
    const age = text === undefined ? 0 : ageOf(name, text, clock.wallMs())
    if (isFault(age)) throw new UsageError(age.detail)
  }
}
