import type { ProfilePiece } from '../actors/membership/host-protocol.ts'
import { fault } from '../model/fault.ts'
import { errorOf } from '../api/requests/errors.ts'

/** A file that a host sends in pieces. */
export interface PiecedFile {
  readonly size: number
  readonly pieces: AsyncIterable<Uint8Array>
}

/**
 * The first piece is fetched before this resolves, so that errors surface at once.
 * @param what names the file in errors, such as `the profile ID`
 */
export async function filePieces(what: string, piece: (offset: number) => Promise<ProfilePiece>): Promise<PiecedFile> {
  const first = await piece(0)
  return { size: first.size, pieces: piecesFrom(what, first, piece) }
}

async function* piecesFrom(
  what: string,
  first: ProfilePiece,
  piece: (offset: number) => Promise<ProfilePiece>
): AsyncGenerator<Uint8Array> {
  yield first.bytes
  for (let at = first.bytes.length; at < first.size; ) {
    const { bytes } = await piece(at)
    if (bytes.length === 0)
      throw errorOf(fault('internal', `${what} is truncated: only ${at} of ${first.size} bytes were received`))
    yield bytes
    at += bytes.length
  }
}

/** A piece as a reply over NATS. */
export function pieceShown(host: string, { id, offset, size, bytes }: ProfilePiece) {
  return { host, id, offset, size, bytes_base64: Buffer.from(bytes).toString('base64') }
}
