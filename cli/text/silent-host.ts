/** A host that was asked and did not answer in time. */
export interface SilentHost {
  /** Its address, as given by the caller or by the ring. */
  readonly server: string
  readonly why: string
}

/** Line for standard error. */
export function silenceText({ server, why }: SilentHost): string {
  return `no answer from ${server}: ${why}`
}

/** One JSON document of a command, with a member `silent` if some hosts did not answer. */
export function jsonLine({ silent }: { readonly silent: readonly SilentHost[] }, shown: object): string {
  return `${JSON.stringify(silent.length === 0 ? shown : { ...shown, silent })}\n`
}
