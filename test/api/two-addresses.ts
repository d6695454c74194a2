import dns from 'node:dns'
import type { Test } from 'tap'

/** Gives `localhost` two addresses. Usually these are 127.0.0.1 and ::1, but 127.0.0.2 lets a test run without IPv6. */
export function doubleLocalhost(t: Test): void {
  const { lookup } = dns
  const fakeLookup = (name: string, ...more: unknown[]): void => {
    const callback = more.at(-1) as (error: null, found: unknown, family?: number) => void
    const found = (name === 'localhost' ? ['127.0.0.1', '127.0.0.2'] : [name]).map(address => ({ address, family: 4 }))
    // On newer versions of Node, `listen` asks for all addresses too.
    callback(null, (more[0] as { all?: boolean }).all === true ? found : found[0]!.address, 4)
  }
  t.teardown(() => Object.assign(dns, { lookup }))
  Object.assign(dns, { lookup: fakeLookup })
}
