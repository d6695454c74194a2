const hidden = '…'
/** Shorter strings are not treated as secrets, because they would match everywhere. */
const secretCharactersMin = 8

/** Patterns that match credentials from any source: a URL, a header or a key file. */
const forms: readonly (readonly [RegExp, string])[] = [
  [/\/\/[^/@\s"\\]+@/g, `//${hidden}@`],
  [/\b(bearer|basic) +[\w.~+/=-]{6,}/gi, `$1 ${hidden}`],
  [/-----BEGIN [A-Z ]*PRIVATE KEY-----[^"]*/g, hidden]
]

/** A string or number in JSON. */
const jsonScalar = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.e+-]*/g

/** Removes secrets from text: this host's own secrets, and anything that looks like credentials. */
export class ConcealedText {
  readonly #secrets = new Set<string>()

  /** Registers secrets. Short strings are ignored, including the empty string of an unset setting. */
  add(secrets: readonly string[]): void {
    for (const secret of secrets) if (secret.length >= secretCharactersMin) this.#secrets.add(secret)
  }

  /** Conceals each name and value by itself, so that the JSON stays valid even if a secret looks like a number or an escape. */
  ofJson(json: string): string {
    if (this.of(json) === json) return json
    return json.replace(jsonScalar, scalar => {
      const text = scalar.startsWith('"') ? (JSON.parse(scalar) as string) : scalar
      const shown = this.of(text)
      return shown === text ? scalar : JSON.stringify(shown)
    })
  }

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
