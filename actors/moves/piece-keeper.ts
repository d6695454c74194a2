import type { Behaviour, Context, TimerId } from '../../runtime/actor.ts'
import { type PieceKept, pieceKeeperName, type PieceMessage, type PieceTaken } from './piece-keeper-protocol.ts'

type KeeperMessage = PieceMessage | { readonly kind: 'expire'; readonly id: number }

interface KeeperState {
  /** By id, the oldest first. */
  readonly pieces: Map<number, { readonly value: Uint8Array; readonly expiry: TimerId }>
  /** Ids begin again after a restart. The checksum of the whole record shows if a piece is another one. */
  lastId: number
}

/** Enough for four of the largest records. Beyond it, the oldest piece is dropped. */
const piecesMax = 384
const keptMsMax = 300_000

/**
 * Holds the pieces of large records between the requests of a backup or restore, which different hosts may answer. If a piece is
 * lost, the command transfers its record again.
 */
export const pieceKeeper: Behaviour<KeeperState, KeeperMessage> = {
  kind: pieceKeeperName,

  start: () => ({ pieces: new Map(), lastId: 0 }),

  receive(state, message, context) {
    if (message.kind === 'keep-piece') {
      if (state.pieces.size === piecesMax) take(state, Math.min(...state.pieces.keys()), context)
      const id = ++state.lastId
      // A copy, since the message may be a view of a larger buffer.
      state.pieces.set(id, { value: new Uint8Array(message.value), expiry: context.after(keptMsMax, { kind: 'expire', id }) })
      context.send<PieceKept>(message.replyTo, { kind: 'piece-kept', id })
    } else if (message.kind === 'take-piece') context.send(message.replyTo, take(state, message.id, context))
    else state.pieces.delete(message.id)
  },

  summary: ({ pieces }) => ({ pieces: pieces.size })
}

function take({ pieces }: KeeperState, id: number, context: Pick<Context, 'cancel'>): PieceTaken {
  const piece = pieces.get(id)
  if (piece === undefined) return { kind: 'piece-gone' }
  pieces.delete(id)
  context.cancel(piece.expiry)
  return { kind: 'piece-taken', value: piece.value }
}
