const arcs = ['M17.8 2.1A14 14 0 0 1 28.9 21.4', 'M27.1 24.5A14 14 0 0 1 4.9 24.5', 'M3.1 21.4A14 14 0 0 1 14.2 2.1']
const bell =
  'M16 8c-3 0-4.4 2.4-4.4 5.4 0 3.2-.8 4.6-2.1 6.1h13c-1.3-1.5-2.1-2.9-2.1-6.1C20.4 10.4 19 8 16 8zm-2 13a2 2 0 0 0 4 0z'

/** A bell within a ring of three hosts. */
export function Logo() {
  return (
    <svg viewBox="0 0 32 32" aria-hidden="true">
      {arcs.map((d, host) => (
        <path key={d} d={d} fill="none" stroke={`var(--host-${host})`} stroke-width="3" />
      ))}
      <path d={bell} fill="currentColor" />
    </svg>
  )
}

/** The logo as the URL of a tab's icon. @param colour of the ring */
export function iconOf(colour: string): string {
  const svg = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 32 32"><path d="${arcs.join('')}" fill="none" stroke="${colour}" stroke-width="4"/><path d="${bell}" fill="${colour}"/></svg>`
  return `data:image/svg+xml,${encodeURIComponent(svg)}`
}
