import { useEffect, useRef, useState } from 'preact/hooks'
import { type Access, keepToken } from '../access.ts'

/** Asks for the cluster's token, or a user's. */
export function TokenForm({ access }: { readonly access: Access }) {
  const [token, setToken] = useState('')
  const field = useRef<HTMLInputElement>(null)
  useEffect(() => field.current?.focus(), [])
  const submit = (event: Event): void => {
    event.preventDefault()
    if (token.trim() !== '') keepToken(token.trim())
  }
  return (
    <form class="panel narrow" onSubmit={submit}>
      <h1>Token</h1>
      <p>This cluster answers only to its token, or to that of a user. The browser keeps it until this tab is closed.</p>
      {access === 'refused' && (
        <p class="failure" role="alert">
          The host refused this token. It is wrong, has expired, or was revoked.
        </p>
      )}
      <label>
        Token of the cluster
        <input
          type="password"
          autocomplete="off"
          value={token}
          ref={field}
          onInput={event => setToken(event.currentTarget.value)}
        />
      </label>
      <button class="primary">Open the console</button>
    </form>
  )
}
