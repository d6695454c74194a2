/** A host may share data with hundreds of others. All their names would fit neither a table nor a reply. */
const namesMax = 6

export interface MatesShown {
  readonly count: number
  /** Those that share the most partitions with the host: at most six. */
  readonly names: readonly string[]
}

/** @param mates see `matesOf` */
export function matesShown(mates: readonly string[] = []): MatesShown {
  return { count: mates.length, names: mates.slice(0, namesMax) }
}

export function matesText({ count, names }: MatesShown): string {
  if (count === 0) return 'no host'
  return `${names.join(', ')}${count > names.length ? ` and ${count - names.length} more` : ''}`
}

/** The placement that applies to a ring, and the setting if that differs. Earlier releases tell only the setting. */
export function placementText({
  placement = 'spread',
  placement_in_effect: inEffect = placement
}: {
  readonly placement?: string
  readonly placement_in_effect?: string
}): string {
  return inEffect === placement
    ? placement
    : `${inEffect} (set to ${placement}, but these hosts cannot form teams: see docs/zones.md#teams)`
}
