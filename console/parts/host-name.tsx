import { type ComponentChildren, createContext } from 'preact'
import { useContext, useMemo } from 'preact/hooks'
import { coloursOf, type HostColours } from '../model/host-colours.ts'
import { oneLine } from '../model/text.ts'
import { hashOf } from '../route.ts'

const coloursName = 'carillon-host-colours'

/** The names of all hosts in order. */
export const HostNames = createContext<readonly string[]>([])
const Colours = createContext<HostColours>(new Map())

/** Gives the page the names of the hosts and their colours, which last until the tab closes. */
export function WithHosts({ names, children }: { readonly names: readonly string[]; readonly children: ComponentChildren }) {
  const colours = useMemo(() => {
    const next = coloursOf(names, new Map(JSON.parse(sessionStorage.getItem(coloursName) ?? '[]') as [string, number][]))
    // There are no names until the cluster has answered.
    if (names.length > 0) sessionStorage.setItem(coloursName, JSON.stringify([...next]))
    return next
  }, [names.join('\n')])
  return (
    <HostNames.Provider value={names}>
      <Colours.Provider value={colours}>{children}</Colours.Provider>
    </HostNames.Provider>
  )
}

/** @returns a function that names the CSS property with a host's colour, such as `--host-2` */
export function useHostColour(): (host: string) => string {
  const colours = useContext(Colours)
  return host => (colours.has(host) ? `--host-${colours.get(host)}` : '--edge')
}

/** A host's colour and name, as a link to its page. */
export function HostName({ name }: { readonly name: string }) {
  return (
    <a class="host" style={{ '--host': `var(${useHostColour()(name)})` }} href={hashOf('host', { name })}>
      {oneLine(name, 64)}
    </a>
  )
}
