import type { HostMessage, ProfilePiece, RecordingState } from '../../actors/membership/host-protocol.ts'
import { badRequest } from '../../api/requests/errors.ts'
import type { StoreCore, WithoutReplyTo } from '../../api/requests/store-core.ts'
import { filePieces, type PiecedFile } from '../file-pieces.ts'
import { askHost } from '../host-questions.ts'

/** The last recording of a host, as `/api/v1/recording` shows it. */
export type RecordingShown = RecordingState & { readonly host: string }

/** Maximum number of actor names in one request. Each name may match many actors. */
const namesMax = 64
/** Timeout for starting a recording: threads first have to find the actors and load their recorders. */
const beginMsMax = 10_000
/** Timeout for ending a recording: long enough to compute the checksum of the largest one. */
const endMsMax = 10_000

type Question = WithoutReplyTo<Extract<HostMessage, { kind: `${string}-recording` }>>

/** Recordings of the actors of hosts. Every method may reject with a `StoreError`. */
export class RecordingAdmin {
  readonly #core: StoreCore
  readonly #timeoutMs: number

  constructor(core: StoreCore, timeoutMs: number) {
    this.#core = core
    this.#timeoutMs = timeoutMs
  }

  /** @param actors names, separated by commas */
  async begin(host: string, seconds: number, bytesMax: number, actors: string): Promise<RecordingShown> {
    const names = actors.split(',').filter(name => name !== '')
    if (names.length > namesMax)
      throw badRequest(`${names.length} actors are named, over the limit of ${namesMax}: use a wildcard, as in vnode-*`)
    return this.#state(host, { kind: 'begin-recording', seconds, actors: names, bytesMax }, beginMsMax)
  }

  async state(host: string): Promise<RecordingShown> {
    return this.#state(host, { kind: 'describe-recording' }, this.#timeoutMs)
  }

  /** @param discards whether to also discard the recording, because its file is no longer needed */
  async end(host: string, discards: boolean): Promise<RecordingShown> {
    return this.#state(host, { kind: 'end-recording', discards }, endMsMax)
  }

  async piece(host: string, id: string, offset: number): Promise<ProfilePiece> {
    return askHost(this.#core, host, { kind: 'read-recording', id, offset }, 'recording-piece', this.#timeoutMs)
  }

  file(host: string, id: string): Promise<PiecedFile> {
    return filePieces(`the recording ${id}`, offset => this.piece(host, id, offset))
  }

  async #state(host: string, question: Question, timeoutMs: number): Promise<RecordingShown> {
    const { kind: _, ...shown } = await askHost(this.#core, host, question, 'recording-state', timeoutMs)
    return shown
  }
}
