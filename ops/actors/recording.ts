import type { HostMessage, ProfilePiece, RecordingState } from '../../actors/membership/host-protocol.ts'
import { limits } from '../../model/limits.ts'
import { badRequest } from '../../api/client/errors.ts'
import type { StoreCore, WithoutReplyTo } from '../../api/client/store-core.ts'
import { filePieces, type PiecedFile } from '../file-pieces.ts'
import { askHost } from '../host-questions.ts'
import { wholeParameter } from '../whole-parameter.ts'

/** The last recording of a host, as `/api/v1/recording` shows it. */
export type RecordingShown = RecordingState & { readonly host: string }

const megabyte = 1024 * 1024
export const recordingDefaults = Object.freeze({ seconds: 60, megabytes: limits.recordingBytesDefault / megabyte })
/** Maximum number of actor names in one request. Each name may match many actors. */
const namesMax = 64
/** Timeout for starting a recording: threads first have to find the actors and load their recorders. */
const beginMsMax = 10_000
/** Timeout for ending a recording: long enough to compute the checksum of the largest one. */
const endMsMax = 10_000

type Question = WithoutReplyTo<Extract<HostMessage, { kind: `${string}-recording` }>>

/** Options of a recording, as raw user input. */
export interface RecordingWish {
  readonly seconds?: string | undefined
  readonly megabytes?: string | undefined
  /** Names of actors, separated by commas. */
  readonly actors?: string | undefined
}

/** Recordings of the actors of hosts. Every method may reject with a `StoreError`. */
export class RecordingAdmin {
  readonly #core: StoreCore
  readonly #timeoutMs: number

  constructor(core: StoreCore, timeoutMs: number) {
    this.#core = core
    this.#timeoutMs = timeoutMs
  }

  async begin(host: string, { seconds, megabytes, actors = '' }: RecordingWish): Promise<RecordingShown> {
    const names = actors.split(',').filter(name => name !== '')
    if (names.length > namesMax)
      throw badRequest(
        `${names.length} actors are named, over the limit of ${namesMax}: use a * for the rest of a name, as in vnode-*`
      )
    const { seconds: defaultSeconds, megabytes: defaultMegabytes } = recordingDefaults
    const question: Question = {
      kind: 'begin-recording',
      seconds: wholeParameter('seconds', seconds, defaultSeconds, 1, limits.recordingSecondsMax),
      actors: names,
      bytesMax: megabyte * wholeParameter('megabytes', megabytes, defaultMegabytes, 1, limits.recordingBytesMax / megabyte)
    }
    return this.#state(host, question, beginMsMax)
  }

  async state(host: string): Promise<RecordingShown> {
    return this.#state(host, { kind: 'describe-recording' }, this.#timeoutMs)
  }

  /** @param discards whether to also discard the recording, because its file is no longer needed */
  async end(host: string, discards: boolean): Promise<RecordingShown> {
    return this.#state(host, { kind: 'end-recording', discards }, endMsMax)
  }

  /** @param offset raw user input */
  async piece(host: string, id: string, offset: string | undefined): Promise<ProfilePiece> {
    const from = wholeParameter('offset', offset, 0, 0, 2 * limits.recordingBytesMax)
    return askHost(this.#core, host, { kind: 'read-recording', id, offset: from }, 'recording-piece', this.#timeoutMs)
  }

  file(host: string, id: string): Promise<PiecedFile> {
    return filePieces(`the recording ${id}`, offset => this.piece(host, id, String(offset)))
  }

  async #state(host: string, question: Question, timeoutMs: number): Promise<RecordingShown> {
    const { kind: _, ...shown } = await askHost(this.#core, host, question, 'recording-state', timeoutMs)
    return shown
  }
}
