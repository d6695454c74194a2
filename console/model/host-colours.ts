/** The style sheet has this many: `--host-0` to `--host-9`. */
const colourCount = 10

/** The number of each host's colour, by its name. */
export type HostColours = ReadonlyMap<string, number>

/**
 * A host keeps its colour while others come and go. A new host gets one of the colours that are used least. If possible, that is
 * the colour of the number that ends its name, so that all consoles of a cluster agree.
 */
export function coloursOf(names: readonly string[], before: HostColours): HostColours {
  const colours = new Map([...before].filter(([name]) => names.includes(name)))
  for (const name of names) {
    if (colours.has(name)) continue
    const first = (Number(/\d$/.exec(name)?.[0] ?? 1) + colourCount - 1) % colourCount
    const choices = Array.from({ length: colourCount }, (_, at) => (first + at) % colourCount)
    const uses = choices.map(choice => [...colours.values()].filter(colour => colour === choice).length)
    colours.set(name, choices[uses.indexOf(Math.min(...uses))]!)
  }
  return colours
}
