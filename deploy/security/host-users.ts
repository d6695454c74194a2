import { Gate } from '../../api/access/gate.ts'
import { currentUsers, mergeUsers, type User, type UserTable } from '../../model/access/user-table.ts'
import type { Cancellable, Clock } from '../../runtime/time/clock.ts'
import { errorOf, errorText } from '../../runtime/supervision/crash.ts'
import type { Log } from '../../runtime/log.ts'
import type { Metrics } from '../../runtime/metrics/metrics.ts'
import type { HostSettings } from '../configuration/configuration-schema.ts'
import { certificateSecretOf } from './host-secrets.ts'
import { usersFileIn } from './users-file.ts'

/** Name of the event in which the system thread sends all users, at its start and after a change. */
export const usersChanged = 'users-changed'

/** How long to wait before retrying when a door did not accept the users. */
const retryMs = 500
/** Timers cannot wait much longer than three weeks. */
const waitMsMax = 86_400_000

export interface HostUsersOptions {
  readonly settings: HostSettings
  readonly clock: Clock
  readonly log: Log
  readonly metrics: Metrics
  /** Makes every door of the host use these users. Idempotent. @throws {Error} if a door did not accept them */
  use(users: readonly User[]): Promise<unknown>
  /** Called when all doors use this table. @throws {Error} if that could not be passed on */
  accepted(table: UserTable): Promise<unknown>
}

/** The users who may currently log in at this host. Updates the host's doors when users change or a user's access expires. */
export class HostUsers {
  readonly #options: HostUsersOptions
  /** The gate for the doors of the main thread. */
  readonly gate: Gate
  #table: UserTable = {}
  #current: readonly User[] = []
  /** The users that the doors last accepted, as JSON. */
  #acceptedJson = ''
  #timer: Cancellable | undefined
  #turn: Promise<void> = Promise.resolve()
  #isStarted = false
  #isClosed = false

  constructor(options: HostUsersOptions) {
    this.#options = options
    this.gate = new Gate(options.settings.token, [], certificateSecretOf(options.settings))
    options.metrics.observe('users', 'Users who may log in', () => this.#current.length)
  }

  get current(): readonly User[] {
    return this.#current
  }

  /** Loads the users saved by the previous run. The doors start with these. @throws {Error} if the file is unusable */
  load(): void {
    this.#table = usersFileIn(this.#options.settings.data).load()
    this.#renew()
    this.#acceptedJson = JSON.stringify(this.#current)
  }

  /** Starts passing changes on to the doors. */
  start(): void {
    this.#isStarted = true
    this.#renew()
  }

  /** Merges, because a restarted system thread lacks the changes that it could not save. */
  take(table: UserTable): void {
    this.#table = mergeUsers(this.#table, table)
    this.#renew()
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#timer?.cancel()
    await this.#turn
  }

  #renew(): void {
    this.#current = currentUsers(this.#table, this.#options.clock.wallMs())
    this.gate.renew(this.#current)
    if (!this.#isStarted || this.#isClosed) return
    this.#turn = this.#turn.then(() => this.#updateDoors())
  }

  async #updateDoors(): Promise<void> {
    if (this.#isClosed) return
    const { clock, log, use, accepted } = this.#options
    const table = this.#table
    const used = this.#current
    let waitMs = Math.min(waitMsMax, ...used.map(({ expiresMs = Infinity }) => Math.max(1, expiresMs - clock.wallMs())))
    const text = JSON.stringify(used)
    try {
      if (text !== this.#acceptedJson) {
        // If only some doors accept the users, the next attempt updates all doors again.
        this.#acceptedJson = ''
        await use(used)
        this.#acceptedJson = text
      }
      await accepted(table)
    } catch (error) {
      log.warn(
        { error: errorText(errorOf(error)) },
        'an interface of this host did not accept the updated list of users: retrying'
      )
      waitMs = retryMs
    }
    this.#timer?.cancel()
    if (!this.#isClosed) this.#timer = clock.after(waitMs, () => this.#renew())
  }
}
