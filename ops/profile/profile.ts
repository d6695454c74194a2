import type { HostMessage, ProfilePiece, ProfileState } from '../../actors/membership/host-protocol.ts'
import { limits } from '../../model/limits.ts'
import type { StoreCore, WithoutReplyTo } from '../../api/client/store-core.ts'
import { filePieces, type PiecedFile } from '../file-pieces.ts'
import { askHost } from '../host-questions.ts'
import { wholeParameter } from '../whole-parameter.ts'

/** The last CPU profile of a host, as `/api/v1/profile` shows it. */
export type ProfileShown = ProfileState & { readonly host: string }

export const profileDefaults = Object.freeze({ thread: 'data-0', seconds: 10, rows: 30 })

type Question = WithoutReplyTo<Extract<HostMessage, { kind: 'begin-profile' | 'describe-profile' | 'read-profile' }>>

/** CPU profiles of the threads of hosts. Every method may reject with a `StoreError`. */
export class ProfileAdmin {
  readonly #core: StoreCore
  readonly #timeoutMs: number

  constructor(core: StoreCore, timeoutMs: number) {
    this.#core = core
    this.#timeoutMs = timeoutMs
  }

  /** `thread` and `seconds` are raw user input; undefined selects the default. */
  async begin(host: string, thread: string | undefined, seconds: string | undefined): Promise<ProfileShown> {
    return this.#state(host, {
      kind: 'begin-profile',
      thread: thread ?? profileDefaults.thread,
      seconds: wholeParameter('seconds', seconds, profileDefaults.seconds, 1, limits.profileSecondsMax)
    })
  }

  /** @param rows limit on the functions in the table, as raw user input */
  async state(host: string, rows: string | undefined): Promise<ProfileShown> {
    const rowsMax = wholeParameter('top', rows, profileDefaults.rows, 1, limits.profileRowsMax)
    return this.#state(host, { kind: 'describe-profile', rowsMax })
  }

  /** @param offset raw user input */
  async piece(host: string, id: string, offset: string | undefined): Promise<ProfilePiece> {
    const from = wholeParameter('offset', offset, 0, 0, limits.profileBytesMax)
    return askHost(this.#core, host, { kind: 'read-profile', id, offset: from }, 'profile-piece', this.#timeoutMs)
  }

  file(host: string, id: string): Promise<PiecedFile> {
    return filePieces(`the profile ${id}`, offset => this.piece(host, id, String(offset)))
  }

  async #state(host: string, question: Question): Promise<ProfileShown> {
    const { kind: _, ...shown } = await askHost(this.#core, host, question, 'profile-state', this.#timeoutMs)
    return shown
  }
}
