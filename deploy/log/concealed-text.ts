const hidden = '…'
/** Shorter strings are not treated as secrets, because they would match everywhere. */
const secretCharactersMin = 8

/** Patterns that match credentials from any source: a URL, a header or a key file. */
const forms: readonly (readonly [RegExp, string])[] = [
  [/\/\/[^/@\s"\\]+@/g, `//${hidden}@`],
  [/\b(bearer|basic) +[\w.~+/=-]{6,}/gi, `$1 ${hidden}`],
  [/-----BEGIN [A-Z ]*PRIVATE KEY-----[^"]*/g, hidden]
]

/** Removes secrets from text: this host's own secrets, and anything that looks like credentials. */
export class ConcealedText {
  readonly #secrets = new Set<string>()

  /** Registers secrets. Short strings are ignored, including the empty string of an unset setting. */
  add(secrets: readonly string[]): void {
    for (const secret of secrets) if (secret.length >= secretCharactersMin) this.#secrets.add(secret)
  }

  /** @param text plain text or JSON; JSON stays valid */
  of(text: string): string {
    let shown = text
    for (const secret of this.#secrets) {
      shown = shown.replaceAll(secret, hidden)
      const inJson = JSON.stringify(secret).slice(1, -1)
      if (inJson !== secret) shown = shown.replaceAll(inJson, hidden)
    }
    for (const [form, replacement] of forms) shown = shown.replace(form, replacement)
    return shown
  }
}
