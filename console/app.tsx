import type { FunctionComponent } from 'preact'
import { useEffect, useState, useRef } from 'preact/hooks'
import type { ClusterShown } from '../ops/cluster/cluster.ts'
import { currentAccess, listenToAccess, forgetToken, hasToken, type Access, keepToken } from './access.ts'
import { mayOperate } from './model/rights.ts'
import { oneLine } from './model/text.ts'
import { ActorsPage } from './pages/actors.tsx'
import { DataPage } from './pages/data.tsx'
import { LoadPage } from './pages/load.tsx'
import { LogPage } from './pages/log.tsx'
import { MovesPage } from './pages/moves.tsx'
import { OverviewPage } from './pages/overview.tsx'
import { SilentHost } from './parts/silent-host.tsx'
import { clusterPath } from './paths.ts'
import { usePoll } from './polling.ts'
import { useRights } from './rights.ts'
import { hashOf, type Route, useRoute } from './route.ts'

interface Page {
  readonly name: string
  readonly title: string
  /** Whether the page is hidden from users who are not operators. */
  readonly isForOperators?: true
  readonly Content: FunctionComponent<{ readonly route: Route }>
}

const pages: readonly Page[] = [
  { name: '', title: 'Overview', Content: OverviewPage },
  { name: 'load', title: 'Load', Content: LoadPage },
  { name: 'data', title: 'Data', Content: DataPage },
  { name: 'actors', title: 'Actors', isForOperators: true, Content: ActorsPage },
  { name: 'moves', title: 'Moves and repair', Content: MovesPage },
  { name: 'log', title: 'Log', isForOperators: true, Content: LogPage }
]

export function App() {
  const [access, setAccess] = useState(currentAccess)
  useEffect(() => listenToAccess(setAccess), [])
  const route = useRoute()
  const cluster = usePoll<ClusterShown>(clusterPath)
  const rights = useRights()
  const isOperator = mayOperate(rights)
  const page = pages.find(({ name }) => name === route.page) ?? pages[0]!
  const name = cluster.value?.cluster
  useEffect(() => {
    document.title = `${page.title} · ${oneLine(name ?? 'Carillon', 60)}`
  }, [page, name])
  return (
    <>
      <header>
        <strong>{oneLine(name ?? 'Carillon', 60)}</strong>
        <nav aria-label="Pages">
          {pages
            .filter(({ isForOperators }) => isOperator || isForOperators === undefined)
            .map(({ name, title }) => (
              <a key={name} href={hashOf(name)} aria-current={name === page.name ? 'page' : undefined}>
                {title}
              </a>
            ))}
        </nav>
        {access === 'open' && <Account />}
      </header>
      <main>
        {access === 'open' ? (
          <>
            <SilentHost cluster={cluster} />
            {isOperator || page.isForOperators === undefined ? (
              <page.Content route={route} />
            ) : (
              rights !== undefined && <p>This page is for operators: ask an admin for that role.</p>
            )}
          </>
        ) : (
          <TokenForm access={access} />
        )}
      </main>
    </>
  )
}

/** The user who is logged in, and a button to log out. */
function Account() {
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

/** Asks for the cluster's token, or a user's. */
function TokenForm({ access }: { readonly access: Access }) {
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
