import type { HostMessage, ProfilePiece, ProfileState } from '../../actors/membership/host-protocol.ts'
import type { StoreCore, WithoutReplyTo } from '../../api/requests/store-core.ts'
import { filePieces, type PiecedFile } from '../file-pieces.ts'
import { askHost } from '../host-questions.ts'

/** The last CPU profile of a host, as `/api/v1/profile` shows it. */
export type ProfileShown = ProfileState & { readonly host: string }

type Question = WithoutReplyTo<Extract<HostMessage, { kind: 'begin-profile' | 'describe-profile' | 'read-profile' }>>

/** CPU profiles of the threads of hosts. Every method may reject with a `StoreError`. */
export class ProfileAdmin {
  readonly #core: StoreCore
  readonly #timeoutMs: number

  constructor(core: StoreCore, timeoutMs: number) {
    this.#core = core
    this.#timeoutMs = timeoutMs
  }

  async begin(host: string, thread: string, seconds: number): Promise<ProfileShown> {
    return this.#state(host, { kind: 'begin-profile', thread, seconds })
  }

  /** @param rowsMax limit on the functions in the table */
  async state(host: string, rowsMax: number): Promise<ProfileShown> {
    return this.#state(host, { kind: 'describe-profile', rowsMax })
  }

  async piece(host: string, id: string, offset: number): Promise<ProfilePiece> {
    return askHost(this.#core, host, { kind: 'read-profile', id, offset }, 'profile-piece', this.#timeoutMs)
  }

  file(host: string, id: string): Promise<PiecedFile> {
    return filePieces(`the profile ${id}`, offset => this.piece(host, id, offset))
  }

  async #state(host: string, question: Question): Promise<ProfileShown> {
    const { kind: _, ...shown } = await askHost(this.#core, host, question, 'profile-state', this.#timeoutMs)
    return shown
  }
}
