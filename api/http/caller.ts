import type { FastifyRequest } from 'fastify'
import { type Access, fullAccess, type KeyUse, mayUse, refusalText } from '../../model/access/access.ts'
import { type Fault, fault } from '../../model/fault.ts'

/** The client behind a request. */
export interface Caller {
  readonly access: Access
  /**
   * @param keys a key or a key prefix, as `keyOf` returns it
   * @returns why access is refused, or undefined if it is allowed. A refusal is recorded in the audit
   */
  refusal(use: KeyUse, keys: string): Fault | undefined
}

declare module 'fastify' {
  interface FastifyRequest {
    caller: Caller
  }
}

/** A caller that holds the cluster's token, or needs none. */
export const trustedCaller: Caller = Object.freeze({ access: fullAccess, refusal: () => undefined })

/** @param refused is called once for each request that names keys that the user may not use */
export function userCaller(access: Access, refused: () => void): Caller {
  let isNoted = false
  return {
    access,
    refusal(use, keys) {
      if (mayUse(access, use, keys)) return undefined
      if (!isNoted) refused()
      isNoted = true
      return forbidden(refusalText(access, use, keys))
    }
  }
}

export function forbidden(detail: string): Fault {
  return fault('forbidden', detail, { outcome: 'refused' })
}

/** The bearer token of a request. @returns undefined if there is no token */
export function tokenIn({ headers: { authorization } }: Pick<FastifyRequest['raw'], 'headers'>): string | undefined {
  return authorization !== undefined && /^bearer /i.test(authorization) ? authorization.slice(7).trim() : undefined
}
