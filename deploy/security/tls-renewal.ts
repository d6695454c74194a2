import type { Cancellable, Clock } from '../../runtime/time/clock.ts'
import type { Log } from '../../runtime/log.ts'
import type { Metrics } from '../../runtime/metrics/metrics.ts'
import type { HostSettings } from '../configuration/configuration-schema.ts'
import { checkedTls, daysLeft, type HostTls, readTls, type TlsTexts } from './host-tls.ts'

/**
 * Interval at which the three files are read. They are small, and a watch would miss mounted files and replaced symbolic links.
 */
export const tlsPollMs = 10_000
/** Changed files are used once they have been stable for this long, because they may be replaced one by one. */
export const tlsSettleMs = 1_000
/** How long to wait before retrying files that a component of the host did not accept. */
const retryMs = 60_000
/** Below this many remaining days, a warning is logged each day. */
const warningDays = 21

export interface TlsRenewalOptions {
  readonly host: HostSettings
  /** The certificate in use since the start. */
  readonly tls: HostTls
  readonly clock: Clock
  readonly log: Log
  readonly metrics: Metrics
  /** Applies the certificate to every port and connection. Idempotent. @throws {Error} one of them did not accept it */
  use(tls: HostTls): Promise<void>
}

/**
 * Applies renewed certificates without a restart. Files that do not match, are incomplete or have expired change nothing: the
 * current certificate stays in use, and the log gives each reason once.
 */
export class TlsRenewal {
  readonly #options: TlsRenewalOptions
  /** The certificate that all ports use. */
  #used: HostTls
  /** Contents of the files when they were last read, or the error if they could not be. */
  #seen: TlsTexts | Error
  #timer: Cancellable | undefined
  #reading: Promise<void> = Promise.resolve()
  #isStopped = false
  #lastRefusal = ''
  #retryAtMs = Number.NEGATIVE_INFINITY
  #daysLeftAtWarning = Number.POSITIVE_INFINITY

  constructor(options: TlsRenewalOptions) {
    this.#options = options
    this.#used = options.tls
    this.#seen = options.tls.material
    const { clock, metrics } = options
    const help = 'When the host’s certificate or a required authority expires'
    metrics.observe('certificate_expiration_timestamp_seconds', help, () => this.#used.expiresMs / 1_000)
    const before = 'Deprecated: use carillon_certificate_expiration_timestamp_seconds. The same time, in days from now'
    metrics.observe('certificate_days_left', before, () => daysLeft(this.#used, clock.wallMs()))
    for (const outcome of ['taken', 'refused'] as const) this.#count(outcome, 0)
  }

  start(): void {
    this.#warn()
    this.#wait(tlsPollMs)
  }

  /** Reads and applies the files at once: the caller guarantees that they are complete. */
  async readNow(): Promise<void> {
    this.#lastRefusal = ''
    this.#retryAtMs = Number.NEGATIVE_INFINITY
    await this.#queueRead(true)
  }

  /** Resolves when no work is in progress. */
  async stop(): Promise<void> {
    this.#isStopped = true
    this.#timer?.cancel()
    await this.#reading
  }

  #wait(delayMs: number): void {
    this.#timer?.cancel()
    if (!this.#isStopped) this.#timer = this.#options.clock.after(delayMs, () => void this.#queueRead(false))
  }

  #queueRead(isComplete: boolean): Promise<void> {
    this.#reading = this.#reading.then(async () => {
      if (this.#isStopped) return
      this.#wait((await this.#read(isComplete)) ? tlsPollMs : tlsSettleMs)
      this.#warn()
    })
    return this.#reading
  }

  /** @returns false if the files have just changed and should be read again soon */
  async #read(isComplete: boolean): Promise<boolean> {
    const { host, clock } = this.#options
    const found = await readTls(host).catch((error: Error) => error)
    const isSettled = isComplete || isSame(found, this.#seen)
    this.#seen = found
    if (isSame(found, this.#used.material)) {
      this.#lastRefusal = ''
      return true
    }
    if (!isSettled) {
      this.#retryAtMs = Number.NEGATIVE_INFINITY
      return false
    }
    if (clock.now() < this.#retryAtMs) return true
    try {
      if (found instanceof Error) throw found
      await this.#take(checkedTls(host, found, clock.wallMs()))
    } catch (error) {
      this.#refuse(error, 'the TLS files cannot be used, so the previous certificate stays in use: correct the files')
    }
    return true
  }

  async #take(tls: HostTls): Promise<void> {
    const { use, clock, log } = this.#options
    try {
      await use(tls)
    } catch (error) {
      this.#retryAtMs = clock.now() + retryMs
      this.#refuse(error, `a component of the host did not accept the renewed certificate: retrying every ${retryMs / 1_000} s`)
      return
    }
    this.#used = tls
    this.#lastRefusal = ''
    this.#daysLeftAtWarning = Number.POSITIVE_INFINITY
    this.#count('taken', 1)
    log.info({ days: daysLeft(tls, clock.wallMs()) }, 'the renewed certificate is in use')
  }

  #refuse(error: unknown, text: string): void {
    const reason = error instanceof Error ? error.message : String(error)
    if (reason === this.#lastRefusal) return
    this.#lastRefusal = reason
    this.#count('refused', 1)
    this.#options.log.warn({ error: reason }, text)
  }

  /** Warns once for each day that is left, and for each day after the expiry. */
  #warn(): void {
    const { clock, log, host } = this.#options
    const days = daysLeft(this.#used, clock.wallMs())
    if (days >= warningDays || days === this.#daysLeftAtWarning) return
    this.#daysLeftAtWarning = days
    if (this.#used.endsWithAuthority === true) {
      const text = `the certificate’s authority ${days < 0 ? 'has expired' : 'expires soon'}: replace it, as docs/certificates.md describes`
      log[days < 0 ? 'error' : 'warn']({ days, file: host.tlsCa }, text)
    } else if (days < 0)
      log.error(
        { days, file: host.tlsCert },
        'the certificate has expired, so other hosts and clients reject it: replace the file'
      )
    else
      log.warn(
        { days, file: host.tlsCert },
        'the certificate expires soon: replace the file, and under systemd run systemctl reload carillon'
      )
  }

  #count(outcome: 'taken' | 'refused', amount: number): void {
    const help = 'Changes of the TLS files, by outcome'
    this.#options.metrics.counter('certificate_renewals_total', help, { outcome }).add(amount)
  }
}

function isSame(one: TlsTexts | Error, other: TlsTexts | Error): boolean {
  if (one instanceof Error || other instanceof Error)
    return one instanceof Error && other instanceof Error && one.message === other.message
  return one.ca === other.ca && one.cert === other.cert && one.key === other.key
}
