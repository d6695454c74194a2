import { forgetToken, hasToken } from '../access.ts'
import { oneLine } from '../model/text.ts'
import { useRights } from '../rights.ts'

/** The user who is logged in, and a button to log out. */
export function Account() {
  const rights = useRights()
  if (!hasToken()) return null
  return (
    <span class="account">
      {rights !== undefined && `${rights.user === null ? 'the cluster’s token' : oneLine(rights.user, 32)}, ${rights.role} `}
      <button type="button" class="link" onClick={forgetToken}>
        Log out
      </button>
    </span>
  )
}
