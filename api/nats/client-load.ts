import type {
  PeekListRequest,
  PeekRequest,
  RecallRequest,
  StoreReply,
  StoreRequest
} from '../../actors/coordinator/coordinator-protocol.ts'
import type { PeekedList, PeekReply } from '../../actors/vnode/peek-protocol.ts'
import type { Message } from '../../bus/bus.ts'
import type { LoadCount } from '../../model/busiest/load-counts.ts'

/** Counts the requests in a message from a TypeScript client. Owners that only confirm a record do not count the get again. */
export function countRequest(request: StoreRequest | PeekRequest | PeekListRequest | RecallRequest, load: LoadCount): void {
  switch (request.kind) {
    case 'put':
      return load.add(1, request.value.length)
    case 'get':
    case 'delete':
      return load.add(1, 0)
    case 'peek':
      return load.add(request.isDigest ? 0 : 1, 0)
    case 'peek-list':
      for (const { isDigest } of request.asked) if (!isDigest) load.requests++
      return
    case 'recall':
  }
}

/** Bytes of the values in a reply. */
export function valueBytesOf(message: Message): number {
  const reply = message as StoreReply | PeekReply | PeekedList
  if (reply.kind === 'peeked-list') return reply.answers.reduce((sum, { peeked }) => sum + peeked.siblings.length, 0)
  return reply.kind === 'got' || reply.kind === 'peeked' ? reply.siblings.length : 0
}

/** Whether a reply means that the request failed. `unavailable` does not count, because the client then asks another host. */
export function isError(message: Message): boolean {
  return message.kind === 'refused' && (message as Extract<StoreReply, { kind: 'refused' }>).fault.code !== 'unavailable'
}
