interface Named {
  readonly name: string
}

/** Ascending by the number at the end of the name. A StatefulSet starts its pods in this order, and removes only the last. */
export function inOrder<H extends Named>(hosts: readonly H[]): H[] {
  const ordinal = ({ name }: Named): number => Number(/([0-9]{1,9})$/.exec(name)?.[1] ?? -1)
  return hosts.toSorted((a, b) => ordinal(a) - ordinal(b) || (a.name < b.name ? -1 : a.name > b.name ? 1 : 0))
}

export function lastOf(hosts: readonly Named[]): string | undefined {
  return inOrder(hosts).at(-1)?.name
}

/** The host that the autoscaler never removes. */
export function firstOf(hosts: readonly Named[]): string | undefined {
  return inOrder(hosts)[0]?.name
}
