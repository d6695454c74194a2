import { addressOf, type Ref, refTo, threadAddressOf } from '../../bus/bus.ts'

export const pieceKeeperName = 'piece-keeper'

/** Handled by `HOST.system.piece-keeper`. A host is only asked for pieces that it has kept, so these need no wire version. */
export type PieceMessage =
  /** From the admin interface of the same host. */
  | { readonly kind: 'keep-piece'; readonly value: Uint8Array; readonly replyTo: Ref<PieceKept> }
  /** From the admin interface of any host. The keeper then forgets the piece. */
  | { readonly kind: 'take-piece'; readonly id: number; readonly replyTo: Ref<PieceTaken> }

export type PieceKept = { readonly kind: 'piece-kept'; readonly id: number }
export type PieceTaken = { readonly kind: 'piece-taken'; readonly value: Uint8Array } | { readonly kind: 'piece-gone' }

export function pieceKeeperOf(host: string): Ref<PieceMessage> {
  return refTo(addressOf(threadAddressOf(host, 'system'), pieceKeeperName))
}
