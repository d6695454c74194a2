import type { FunctionComponent } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type { ClusterShown } from '../ops/cluster/cluster.ts'
import { currentAccess, listenToAccess } from './access.ts'
import { mayOperate } from './model/rights.ts'
import { oneLine } from './model/text.ts'
import { ActorsPage } from './pages/actors.tsx'
import { DataPage } from './pages/data.tsx'
import { LoadPage } from './pages/load.tsx'
import { LogPage } from './pages/log.tsx'
import { MovesPage } from './pages/moves.tsx'
import { OverviewPage } from './pages/overview.tsx'
import { Account } from './parts/account.tsx'
import { SilentHost } from './parts/silent-host.tsx'
import { TokenForm } from './parts/token-form.tsx'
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
