import type { RingViews } from '../cluster/ring-observer.ts'

/**
 * Compares the hosts' views of the ring after everything is healed. All hosts have to agree on the members, all of them up, and
 * on the owners. Each preference list has to consist of distinct hosts.
 * @returns a sentence for each violation
 */
export function checkRings(views: RingViews, living: readonly string[]): string[] {
  const wrong: string[] = []
  const [first = ''] = living
  const reference = views.get(first)
  if (reference === undefined) return [`${first} does not report its ring`]
  for (const name of living) {
    const view = views.get(name)
    if (view === undefined) {
      wrong.push(`${name} does not report its ring`)
      continue
    }
    if (view.epoch !== reference.epoch) wrong.push(`${name} has ring ${view.epoch}, ${first} has ${reference.epoch}`)
    else if (JSON.stringify(view.owners) !== JSON.stringify(reference.owners)) {
      wrong.push(`${name} and ${first} have the same members and different owners`)
    }
    for (const other of living) {
      const seen = view.hosts.find(host => host.name === other)
      if (seen === undefined) wrong.push(`${name} does not know ${other}`)
      else if (seen.isWaiting === true) {
        // The plan with its join was aborted, or never committed.
        if (reference.owners.some(own => own.includes(reference.hosts.findIndex(host => host.name === other))))
          wrong.push(`${other} is waiting to join, but owns partitions`)
      } else if (seen.state !== 'up') wrong.push(`${name} considers ${other} ${seen.state}, but it is up`)
    }
    const size = Math.min(view.replicas, view.hosts.filter(({ isWaiting }) => isWaiting !== true).length)
    const short = view.owners.findIndex(list => new Set(list).size !== list.length || list.length < Math.min(size, living.length))
    if (short >= 0) wrong.push(`${name} gives partition ${short} the owners ${JSON.stringify(view.owners[short])}`)
  }
  return wrong
}
