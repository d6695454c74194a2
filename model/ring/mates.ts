/** For each host of a ring, its mates: the other owners of its partitions. Those that share the most come first. */
export function matesOf(owners: readonly (readonly string[])[]): Map<string, string[]> {
  const shared = new Map<string, Map<string, number>>()
  for (const own of owners) {
    for (const host of own) {
      const counts = shared.get(host) ?? new Map<string, number>()
      for (const mate of own) if (mate !== host) counts.set(mate, (counts.get(mate) ?? 0) + 1)
      shared.set(host, counts)
    }
  }
  const ranked = (counts: Map<string, number>) => [...counts.keys()].sort().sort((a, b) => counts.get(b)! - counts.get(a)!)
  return new Map([...shared.keys()].sort().map(host => [host, ranked(shared.get(host)!)]))
}
