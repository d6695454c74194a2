import { createContext } from 'preact'
import { useContext } from 'preact/hooks'
import { oneLine } from '../model/text.ts'
import { hashOf } from '../route.ts'

const colourCount = 10

/** The names of all hosts in order. A host's place among them decides its colour. */
export const HostNames = createContext<readonly string[]>([])

/** @returns a function that names the CSS property with a host's colour, such as `--host-2` */
export function useHostColour(): (host: string) => string {
  const names = useContext(HostNames)
  return host => (names.includes(host) ? `--host-${names.indexOf(host) % colourCount}` : '--edge')
}

/** A host's colour and name, as a link to its page. */
export function HostName({ name }: { readonly name: string }) {
  return (
    <a class="host" style={{ '--host': `var(${useHostColour()(name)})` }} href={hashOf('host', { name })}>
      {oneLine(name, 64)}
    </a>
  )
}
