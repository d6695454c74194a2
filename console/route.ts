import { useEffect, useState } from 'preact/hooks'
import { keyParameters } from './model/key-name.ts'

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

/** The URL hash of a key's page. @param key in base64url */
export function hashOfKey(bucket: string, key: string): string {
  return hashOf('data', { bucket, ...keyParameters(key) })
}

export function go(hash: string): void {
  location.hash = hash
}
