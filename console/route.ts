import { useEffect, useState } from 'preact/hooks'

/** The page that is shown, and what it shows: `#/data?bucket=carts`. */
export interface Route {
  readonly page: string
  readonly query: URLSearchParams
}

/** The route in the current URL, even if its page is not shown yet. */
export function currentRoute(): Route {
  const [, page = '', query = ''] = /^#\/([a-z]*)(?:\?(.*))?$/.exec(location.hash) ?? []
  return { page, query: new URLSearchParams(query) }
}

export function useRoute(): Route {
  const [route, show] = useState(currentRoute)
  useEffect(() => {
    const changed = (): void => show(currentRoute())
    addEventListener('hashchange', changed)
    return () => removeEventListener('hashchange', changed)
  }, [])
  return route
}

/** Builds the URL hash of a page. Empty query values are left out. */
export function hashOf(page: string, query: Readonly<Record<string, string>> = {}): string {
  const text = new URLSearchParams(Object.entries(query).filter(([, value]) => value !== '')).toString()
  return `#/${page}${text === '' ? '' : `?${text}`}`
}

export function go(hash: string): void {
  location.hash = hash
}
