import type { ReachOfHosts, ReachShown } from '../../ops/reach/reach.ts'
import { type ReachTrouble, reachTroubles } from '../../ops/reach/reach-words.ts'
import type { Concern, Level } from './attention.ts'
import { counted, grouped, oneLine } from './text.ts'

/** State of one direction between two hosts, in a word. */
export type ReachCell = readonly [level: Level | 'none', word: string]

const works: ReachCell = ['good', 'yes']
const unknown: ReachCell = ['none', '?']

/** @returns a function that gives the state of one direction, based on what all hosts report */
export function reachCells({ hosts, unreached, pairs }: ReachOfHosts): (from: string, to: string) => ReachCell {
  const broken = new Map(pairs.map(pair => [`${pair.from}\n${pair.to}`, pair]))
  return (from, to) => {
    if (!hosts.includes(from)) return unknown
    if (unreached.includes(to)) return ['bad', 'no']
    const pair = broken.get(`${from}\n${to}`)
    return pair === undefined ? works : cellOf(pair)
  }
}

export function cellOf({ probes, links, route }: ReachShown): ReachCell {
  if (probes.state === 'not') return ['bad', 'no']
  if (probes.state === 'through_others') return ['bad', 'by others']
  return links?.state === 'failing' || route?.state === 'missing' ? ['warn', 'detour'] : works
}

export function reachSentence({ hosts, silent, unreached, pairs }: ReachOfHosts): string {
  if (hosts.length + silent.length + unreached.length < 2) return 'There is only one host.'
  const broken = new Set(pairs.map(({ from, to }) => [from, to].sort().join('\n'))).size
  const rest =
    unreached.length + silent.length === 0 ? 'Every host reaches every other one.' : 'All hosts that answer reach each other.'
  return broken === 0 ? rest : `${counted(broken, 'pair')} of hosts ${broken === 1 ? 'has' : 'have'} a broken connection.`
}

/** With more broken connections than this, the "Needs attention" list shows only their count. */
const namedMax = 3

/** Connection problems between hosts, for the "Needs attention" list. */
export function reachConcerns(reach: ReachOfHosts | undefined): Concern[] {
  const troubles = reach === undefined ? [] : reachTroubles(reach)
  if (troubles.length <= namedMax) return troubles.map(concernOf)
  return [
    {
      level: 'warn',
      title: `${grouped(troubles.length)} connections between hosts are broken`,
      since: undefined,
      cause: 'The network between them is broken, or a firewall blocks it.',
      next: 'See who reaches whom, below.'
    }
  ]
}

export function troubleText({ hosts, text }: ReachTrouble): string {
  return oneLine(`${hosts.join(' and ')} ${text}`, 400)
}

function concernOf(trouble: ReachTrouble): Concern {
  const { severity, since, remedy } = trouble
  return {
    level: 'warn',
    title: troubleText(trouble),
    since: since === null ? undefined : { atMs: Date.parse(since), atLeast: false },
    cause:
      severity === 'problem'
        ? 'The network between them is broken, or a firewall blocks it.'
        : 'A firewall may block these ports.',
    next: `${remedy.slice(0, 1).toUpperCase()}${remedy.slice(1)}.`
  }
}
