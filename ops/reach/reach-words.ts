import { listed } from '../../api/wording.ts'
import type { ReachOfHosts, ReachShown } from './reach.ts'

/** A connectivity problem between hosts. */
export interface ReachTrouble {
  /** `unreachable`: the hosts reach each other only through others, if at all. `links_blocked`: requests take a longer path. */
  readonly code: 'unreachable' | 'links_blocked'
  /** The subject of `text`. */
  readonly hosts: readonly string[]
  /** What they do not reach, without a full stop. */
  readonly text: string
  /** When the trouble began; null if unknown. */
  readonly since: string | null
}

/** If a host has trouble with at least this many others, it is reported once for all of them. */
const groupMin = 3

interface Kind {
  readonly code: ReachTrouble['code']
  isBroken(pair: ReachShown): boolean
  isWorking(pair: ReachShown): boolean
  since(pair: ReachShown): string | null
  each(other: string): string
  readonly mutual: string
  back(from: string, to: string): string
}

const kinds: readonly Kind[] = [
  {
    code: 'unreachable',
    isBroken: ({ probes }) => probes.state !== 'directly',
    isWorking: ({ probes }) => probes.state === 'directly',
    since: ({ probes }) => probes.since,
    each: other => `cannot reach ${other} directly`,
    mutual: 'cannot reach each other directly',
    back: (from, to) => `${to} can reach ${from}`
  },
  {
    code: 'links_blocked',
    // Without a working network, there are no links either.
    isBroken: ({ probes, links }) => links?.state === 'failing' && probes.state === 'directly',
    isWorking: ({ links }) => links?.state === 'open',
    since: ({ links }) => links?.since ?? null,
    each: other => `cannot connect to the direct-link ports of ${other}`,
    mutual: 'cannot connect to each other’s direct-link ports',
    back: (from, to) => `${to} does not have this problem with ${from}`
  }
]

/**
 * Lists connectivity problems, the most serious first. Each pair of hosts is named once, whether one direction is broken or both.
 */
export function reachTroubles({ hosts, pairs }: Pick<ReachOfHosts, 'hosts' | 'pairs'>): readonly ReachTrouble[] {
  return kinds.flatMap(kind => {
    let remaining = pairs.filter(kind.isBroken)
    const troubles: ReachTrouble[] = []
    for (;;) {
      const [host, own] = mostAffected(remaining)
      if (own.length < groupMin) break
      remaining = remaining.filter(pair => pair.from !== host && pair.to !== host)
      const others = [...new Set(own.map(({ from, to }) => (from === host ? to : from)))]
      troubles.push({ code: kind.code, hosts: [host], text: kind.each(listed(others)), since: earliest(own.map(kind.since)) })
    }
    return [...troubles, ...remaining.flatMap(pair => pairTroubles(kind, pair, pairs, hosts))]
  })
}

/** The host that has trouble with the most other hosts, and one pair for each of those hosts. */
function mostAffected(pairs: readonly ReachShown[]): readonly [string, readonly ReachShown[]] {
  const byHost = new Map<string, Map<string, ReachShown>>()
  for (const pair of pairs)
    for (const [host, other] of [
      [pair.from, pair.to],
      [pair.to, pair.from]
    ] as const)
      byHost.set(host, (byHost.get(host) ?? new Map<string, ReachShown>()).set(other, pair))
  const [first] = [...byHost].sort(([, one], [, other]) => other.size - one.size)
  return first === undefined ? ['', []] : [first[0], [...first[1].values()]]
}

function pairTroubles(kind: Kind, pair: ReachShown, pairs: readonly ReachShown[], answering: readonly string[]): ReachTrouble[] {
  const { from, to } = pair
  const back = pairs.find(each => each.from === to && each.to === from)
  const { code } = kind
  if (back !== undefined && kind.isBroken(back)) {
    if (to < from) return []
    return [{ code, hosts: [from, to], text: kind.mutual, since: earliest([kind.since(pair), kind.since(back)]) }]
  }
  // A direction without trouble is not listed, unless something else is broken there.
  const works = back === undefined ? answering.includes(to) : kind.isWorking(back)
  const text = works ? `${kind.each(to)}; ${kind.back(from, to)}` : kind.each(to)
  return [{ code, hosts: [from], text, since: kind.since(pair) }]
}

function earliest(times: readonly (string | null)[]): string | null {
  return times.filter(time => time !== null).sort()[0] ?? null
}
