import { type Access, type KeyUse, mayUse, refusalText } from '../../model/access/access.ts'
import { type Fault, fault } from '../../model/fault.ts'
import type { clientRequestOf } from './client-request.ts'

type ClientRequest = Exclude<ReturnType<typeof clientRequestOf>, Fault>

/** @returns why a user may not send this request; undefined if it may */
export function keysRefusal(access: Access, request: ClientRequest): Fault | undefined {
  switch (request.kind) {
    // Only workers may read past the limits of a bucket, and those are writers.
    case 'get':
      return refusalOf(access, request.isBookkeeping ? 'write' : 'read', request.key)
    case 'peek':
      return refusalOf(access, 'read', request.key)
    case 'peek-list': {
      const refused = request.asked.find(({ key }) => !mayUse(access, 'read', key))
      return refused === undefined ? undefined : refusalOf(access, 'read', refused.key)
    }
    case 'put':
    case 'delete':
      return refusalOf(access, 'write', request.key)
    // A host check refers to another request from the same client, and contains no key.
    case 'host-check':
      return undefined
    default:
      request satisfies never
      return fault('forbidden', 'users may not send this request', { outcome: 'refused' })
  }
}

export function refusalOf(access: Access, use: KeyUse, key: string): Fault | undefined {
  return mayUse(access, use, key) ? undefined : fault('forbidden', refusalText(access, use, key), { outcome: 'refused' })
}
