import { setTimeout as wait } from 'node:timers/promises'
import { errorOf, StoreError } from '../../api/requests/errors.ts'
import { fault } from '../../model/fault.ts'
import type { Members } from '../../api/request-members.ts'
import type { OnSent } from '../../ops/backup/cut-requests.ts'
import type { HostSearch, HostContact } from './host-search.ts'

/**
 * First pause before a request is sent again, in milliseconds and as a share of its timeout; it doubles each time. Higher: a
 * silent host costs more time. Lower: slow hosts cause more duplicate requests.
 */
const pauseMsMin = 500
const pauseShare = 0.05
/** Most requests sent for one read, over all hosts. */
const attemptsMax = 5
/** While a change is unanswered, its host is probed at this interval. */
const probeIntervalMs = 600
/** A probe may also take as long as the first contact with its host did. */
const probeTimeoutMsMin = 600
/** Probes in a row that fail before the change is considered lost. A lower value would give up on slow hosts. */
const probesMissedMax = 4
const probesAtOnce = 4
/** A host that answered within this time is considered up. */
const freshMs = 1_000

type Outcome = { readonly reply: unknown } | { readonly error: StoreError }
interface Answered {
  readonly from: HostContact
  readonly outcome: Outcome
}

/** Admin requests. Each goes to the next host if one is silent, unless that could carry it out twice. */
export class HostRequests {
  readonly #search: HostSearch

  constructor(search: HostSearch) {
    this.#search = search
  }

  /** @returns the JSON of the reply @throws {StoreError} */
  async ask(name: string, request: Members, timeoutMs: number, onSent?: OnSent): Promise<unknown> {
    // Loaded here, since commands that only read and write keys do not need the table.
    const { mayRepeat } = await import('../../ops/operations.ts')
    return mayRepeat(name, request)
      ? this.#askInTurn(name, request, timeoutMs, onSent)
      : this.#askOnce(name, request, timeoutMs, onSent)
  }

  /** The first answer counts, even if it comes late, after the next host was asked. */
  async #askInTurn(name: string, request: Members, timeoutMs: number, onSent?: OnSent): Promise<unknown> {
    const tried = new Set<HostContact>()
    const inFlight = new Set<Promise<Answered>>()
    let pauseMs = Math.max(pauseMsMin, timeoutMs * pauseShare)
    let last = errorOf(fault('timeout', `no host answered the ${name} request`))
    for (let attempts = 0; attempts < attemptsMax || inFlight.size > 0; ) {
      const isLast = attempts >= attemptsMax
      if (!isLast) {
        const host = await this.#next(tried)
        inFlight.add(this.#send(host, name, request, timeoutMs, onSent).then(outcome => ({ from: host, outcome })))
        attempts++
      }
      const answers = [...inFlight].map(async each => ({ each, ...(await each) }))
      const answered = await Promise.race(isLast ? answers : [...answers, wait(pauseMs, undefined, { ref: false })])
      pauseMs *= 2
      if (answered === undefined) continue
      const { each, from, outcome } = answered
      if ('reply' in outcome) return outcome.reply
      inFlight.delete(each)
      last = outcome.error
      // Other temporary faults show that the host is there, so asking another one does not help.
      if (last.code !== 'timeout' && last.code !== 'unavailable') throw last
      // Any other host would forward the request to the same named host, with the same result.
      if ('host' in request) throw last.code === 'timeout' ? errorOf(fault('timeout', unanswered(from, name, request))) : last
    }
    throw last
  }

  /** A host that has not been tried yet. After the last one it starts over, since a request may have been lost. */
  async #next(tried: Set<HostContact>): Promise<HostContact> {
    for (const host of tried) void this.#checkHost(host)
    let host = await this.#search.another(tried)
    if (host === undefined) {
      tried.clear()
      host = await this.#search.another(tried)
    }
    if (host === undefined) throw errorOf(fault('unavailable', 'all hosts have stopped answering: try again'))
    tried.add(host)
    return host
  }

  /** Checks whether a host that has not answered for a while is still up. */
  async #checkHost(host: HostContact): Promise<void> {
    if (!(await this.#isUp(host))) this.#search.fellSilent(host)
  }

  /** Sends the request to a single host that was up a moment ago. */
  async #askOnce(name: string, request: Members, timeoutMs: number, onSent?: OnSent): Promise<unknown> {
    const tried = new Set<HostContact>()
    for (;;) {
      const host = await this.#search.another(tried)
      if (host === undefined)
        throw errorOf(fault('unavailable', `all hosts have stopped answering, and the ${name} request was not sent: try again`))
      tried.add(host)
      if (performance.now() - host.heardMs > freshMs && !(await this.#isUp(host))) {
        this.#search.fellSilent(host)
        continue
      }
      const sent = this.#send(host, name, request, timeoutMs, onSent)
      const outcome = await Promise.race([sent, this.#silenceOf(host, sent)])
      if (outcome !== 'silent' && 'reply' in outcome) return outcome.reply
      if (outcome !== 'silent' && outcome.error.code !== 'timeout') throw outcome.error
      const detail = `${unanswered(host, name, request)}: check whether the request took effect before you repeat it`
      throw errorOf(fault('timeout', detail, { outcome: 'indeterminate' }))
    }
  }

  async #send(host: HostContact, name: string, request: Members, timeoutMs: number, onSent?: OnSent): Promise<Outcome> {
    try {
      const sent = host.connection.admin(name, request, timeoutMs)
      onSent?.(sent)
      const reply = await sent
      host.heardMs = performance.now()
      return { reply }
    } catch (error) {
      if (!(error instanceof StoreError)) throw error
      return { error }
    }
  }

  /** Resolves when the host has missed `probesMissedMax` probes in a row; never if the request ends first. */
  async #silenceOf(host: HostContact, request: Promise<unknown>): Promise<'silent'> {
    let isOver = false
    const over = (): void => {
      isOver = true
    }
    request.then(over, over)
    for (let missed = 0; missed < probesMissedMax; ) {
      await wait(probeIntervalMs, undefined, { ref: false })
      if (isOver) return new Promise(() => {})
      missed = (await this.#isUp(host)) ? 0 : missed + 1
    }
    return 'silent'
  }

  /** Sends several probes at once: servers of earlier releases route a request to any host, including a silent one. */
  #isUp(host: HostContact): Promise<boolean> {
    const timeoutMs = Math.max(probeTimeoutMsMin, Math.ceil(host.tookMs))
    const probes = Array.from({ length: probesAtOnce }, async () => {
      const outcome = await this.#send(host, 'bucket-get', { bucket: 'default' }, timeoutMs)
      if ('error' in outcome && outcome.error.code === 'timeout') throw new Error('no sign')
    })
    return Promise.any(probes).then(
      () => true,
      () => false
    )
  }
}

function unanswered({ host, server }: HostContact, name: string, request: Members): string {
  const { host: named } = request
  const where = typeof named === 'string' && named !== host ? `${named}, asked through ${host},` : `${host} at ${server}`
  return `${where} did not answer the ${name} request in time`
}
