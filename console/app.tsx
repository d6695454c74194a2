import type { FunctionComponent } from 'preact'
import { useEffect, useState, useRef } from 'preact/hooks'
import type { ClusterShown } from '../ops/cluster/cluster.ts'
import { currentAccess, listenToAccess, forgetToken, hasToken, type Access, keepToken } from './access.ts'
import { IsEmbedded } from './embedded.ts'
import { useWatched, WatchedCluster } from './health.ts'
import { type Concern, isEmbedded, type Level } from './model/attention.ts'
import { mayOperate } from './model/rights.ts'
import { oneLine } from './model/text.ts'
import { ActorsPage } from './pages/actors.tsx'
import { DataPage } from './pages/data.tsx'
import { GroupsPage } from './pages/groups.tsx'
import { HostPage } from './pages/host.tsx'
import { JobsPage } from './pages/jobs.tsx'
import { LoadPage } from './pages/load.tsx'
import { LogPage } from './pages/log.tsx'
import { MovesPage } from './pages/moves.tsx'
import { OverviewPage } from './pages/overview.tsx'
import { UsersPage } from './pages/users.tsx'
import { Empty } from './parts/card.tsx'
import { Ways } from './parts/concerns.tsx'
import { WithHosts } from './parts/host-name.tsx'
import { iconOf, Logo } from './parts/logo.tsx'
import { WithCode } from './parts/notes.tsx'
import { SilentHost } from './parts/silent-host.tsx'
import { inOrder } from './parts/table.tsx'
import { clusterPath } from './paths.ts'
import { usePoll } from './polling.ts'
import { useRights } from './rights.ts'
import { hashOf, type Route, useRoute } from './route.ts'

interface Page {
  readonly name: string
  readonly title: string
  /** An SVG path in a square of 16; if missing, the page is reached only by links. */
  readonly icon?: string
  /** Whether the page is hidden from users who are not operators. */
  readonly isForOperators?: true
  readonly isForAdmins?: true
  /** Whether the page is left out for an embedded store. */
  readonly isForClusters?: true
  readonly Content: FunctionComponent<{ readonly route: Route }>
}

const pages: readonly Page[] = [
  { name: '', title: 'Overview', icon: 'M8 2a6 6 0 1 0 .01 0M8 2v3M13.2 11l-2.6-1.5M2.8 11l2.6-1.5', Content: OverviewPage },
  { name: 'load', title: 'Load', icon: 'M1.5 9h3l2-6 3 10 2-5h3', Content: LoadPage },
  { name: 'host', title: 'Host', Content: HostPage },
  {
    name: 'data',
    title: 'Data',
    icon: 'M3 4c0-2.7 10-2.7 10 0s-10 2.7-10 0v8c0 2.7 10 2.7 10 0V4M3 8c0 2.7 10 2.7 10 0',
    Content: DataPage
  },
  { name: 'jobs', title: 'Jobs', icon: 'M4 2h8M4 14h8M5 2c0 6 6 6 6 12M11 2c0 6-6 6-6 12', Content: JobsPage },
  { name: 'groups', title: 'Groups and locks', icon: 'M1.5 8h13M5 8l4-5h5.5M5 8l4 5h5.5', Content: GroupsPage },
  {
    name: 'actors',
    title: 'Actors',
    icon: 'M6 2h4v3H6zM2 11h4v3H2zM10 11h4v3h-4zM8 5v3M4 11V8h8v3',
    isForOperators: true,
    Content: ActorsPage
  },
  { name: 'moves', title: 'Moves and repair', icon: 'M2 5h11l-3-3M14 11H3l3 3', isForClusters: true, Content: MovesPage },
  { name: 'log', title: 'Log', icon: 'M2.5 4h11M2.5 8h11M2.5 12h7', isForOperators: true, Content: LogPage },
  {
    name: 'users',
    title: 'Users',
    icon: 'M8 2a2.8 2.8 0 1 0 .01 0M2.5 14c0-5.3 11-5.3 11 0',
    isForAdmins: true,
    isForClusters: true,
    Content: UsersPage
  },
  { name: 'api', title: 'API', Content: ApiPage }
]

const tabs: Readonly<Record<Level, { readonly sign: string; readonly colour: string }>> = {
  good: { sign: '', colour: '#5a61e0' },
  warn: { sign: '▲ ', colour: '#d68a00' },
  bad: { sign: '■ ', colour: '#dc2f22' }
}

export function App() {
  const [access, setAccess] = useState(currentAccess)
  useEffect(() => listenToAccess(setAccess), [])
  const route = useRoute()
  const cluster = usePoll<ClusterShown>(clusterPath)
  const watched = useWatched(cluster.value)
  const rights = useRights()
  const isAllowed = ({ isForOperators, isForAdmins }: Page): boolean =>
    isForAdmins === true ? rights?.role === 'admin' : isForOperators === undefined || mayOperate(rights)
  const embedded = cluster.value !== undefined && isEmbedded(cluster.value)
  const offered = pages.filter(({ isForClusters }) => !embedded || isForClusters !== true)
  const page = offered.find(({ name }) => name === route.page) ?? pages[0]!
  const name = oneLine(cluster.value?.cluster ?? 'Carillon', 60)
  const worst = watched?.health.concerns.find(({ level, isMinor = false }) => level !== 'good' && !isMinor)
  const problem = cluster.failure === undefined || access !== 'open' ? worst : ({ level: 'bad', title: 'No answer' } as const)
  useTab(problem?.level ?? 'good', [...(problem === undefined ? [] : [oneLine(problem.title, 60)]), page.title, name].join(' · '))
  return (
    <WithHosts names={(cluster.value?.hosts ?? []).map(host => host.name).sort(inOrder)}>
      <header class="side">
        <div class="brand">
          <Logo />
          <strong>
            Carillon{cluster.value !== undefined && <small>{embedded ? 'embedded store' : `cluster ${name}`}</small>}
          </strong>
        </div>
        {access === 'open' && <Pages shown={offered.filter(isAllowed)} current={page} />}
        {access === 'open' && <Account embedded={embedded} />}
      </header>
      <main>
        {access === 'open' ? (
          <WatchedCluster.Provider value={watched}>
            <SilentHost cluster={cluster} />
            {worst !== undefined && page !== pages[0] && <Problem concern={worst} page={page} />}
            {isAllowed(page) ? (
              <IsEmbedded.Provider value={embedded}>
                <page.Content route={route} />
              </IsEmbedded.Provider>
            ) : (
              rights !== undefined && (
                <Empty title={`This page is for ${page.isForAdmins === true ? 'admins' : 'operators'}.`}>
                  Ask an admin to give you that role.
                </Empty>
              )
            )}
          </WatchedCluster.Provider>
        ) : (
          <TokenForm access={access} />
        )}
      </main>
    </WithHosts>
  )
}

/** Links to the remedy on the overview. If that would only lead back to this page, it gives the remedy itself. */
function Problem({ concern: { level, title, next, ways, link }, page }: { readonly concern: Concern; readonly page: Page }) {
  const leadsHere = link?.[0].split('?', 1)[0] === hashOf(page.name)
  const remedy = ways === undefined ? <WithCode text={next} /> : <Ways ways={ways} />
  return (
    <div class={`problem ${level}`} role="status">
      <strong>
        <WithCode text={oneLine(title)} />.
      </strong>{' '}
      {leadsHere ? remedy : <a href={hashOf('')}>See what to do</a>}
    </div>
  )
}

function useTab(level: Level, title: string): void {
  useEffect(() => {
    document.title = `${tabs[level].sign}${title}`
    document.querySelector('link[rel=icon]')?.setAttribute('href', iconOf(tabs[level].colour))
  }, [level, title])
}

function Pages({ shown, current }: { readonly shown: readonly Page[]; readonly current: Page }) {
  return (
    <nav aria-label="Pages">
      {shown
        .filter(({ icon }) => icon !== undefined)
        .map(({ name, title, icon }) => (
          <a key={name} href={hashOf(name)} aria-current={name === current.name ? 'page' : undefined}>
            <svg viewBox="0 0 16 16" aria-hidden="true">
              <path d={icon} />
            </svg>
            {title}
          </a>
        ))}
    </nav>
  )
}

/** Continues to the API page, which uses the token of this tab, once the host has accepted that token. */
function ApiPage() {
  const isAccepted = useRights() !== undefined
  useEffect(() => {
    if (isAccepted) location.replace('docs/')
  }, [isAccepted])
  return null
}

/** The user who is logged in, a button to log out, and a link to the API page. */
function Account({ embedded }: { readonly embedded: boolean }) {
  const rights = useRights()
  return (
    <span class="account">
      {!embedded && hasToken() && rights !== undefined && (
        <small>{`${rights.user === null ? 'the cluster’s token' : oneLine(rights.user, 32)}, ${rights.role}`}</small>
      )}
      <a href="docs/">HTTP API</a>
      {hasToken() && (
        <>
          {' · '}
          <button type="button" class="link" onClick={forgetToken}>
            Log out
          </button>
        </>
      )}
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
      <p>Enter the cluster’s token or a user’s token. The browser keeps it until you close this tab.</p>
      <p class="muted">
        For an embedded store, open the complete link that <code>carillon console</code> printed.
      </p>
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
