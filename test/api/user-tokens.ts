import { newUserToken } from '../../ops/users/users.ts'
import { Gate } from '../../api/access/gate.ts'
import { grantOf } from '../../model/access/grant.ts'
import type { Role } from '../../model/access/role.ts'
import type { User } from '../../model/access/user-table.ts'
import { isFault } from '../../model/fault.ts'

export const clusterToken = 'the-token-of-the-cluster'

export interface UserWithToken {
  readonly user: User
  readonly token: string
  readonly headers: { readonly authorization: string }
}

/** @param grants as `grantOf` takes them; one that begins with `-` is read-only */
export async function userWith(name: string, role: Role, ...grants: readonly string[]): Promise<UserWithToken> {
  const { token, proof } = await newUserToken(name)
  const given = grants.map(text => {
    const grant = text.startsWith('-') ? grantOf(text.slice(1), true) : grantOf(text)
    if (isFault(grant)) throw new Error(grant.detail)
    return grant
  })
  return { user: { name, role, grants: given, ...proof }, token, headers: { authorization: `Bearer ${token}` } }
}

export function gateFor(...users: readonly UserWithToken[]): Gate {
  return new Gate(
    clusterToken,
    users.map(({ user }) => user)
  )
}
