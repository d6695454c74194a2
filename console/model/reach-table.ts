import { found } from '../../ops/findings/health-table.ts'
import type { ReachOfHosts, ReachShown } from '../../ops/reach/reach.ts'
import { type ReachTrouble, reachTroubles } from '../../ops/reach/reach-words.ts'
import { type Concern, findingConcern, type Level } from './attention.ts'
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
  if (probes.state === 'through_others') return ['bad', 'indirectly']
  return links?.state === 'failing' || route?.state === 'missing' ? ['warn', 'detour'] : works
}

export function reachSentence({ hosts, silent, unreached, pairs }: ReachOfHosts): string {
  if (hosts.length + silent.length + unreached.length < 2) return 'There is only one host.'
  const broken = new Set(pairs.map(({ from, to }) => [from, to].sort().join('\n'))).size
  if (broken > 0) return `${counted(broken, 'pair')} of hosts ${broken === 1 ? 'has' : 'have'} a broken connection.`
  const away = unreached.length + silent.length
  if (away === 0) return 'All hosts can reach each other.'
  const others = hosts.length < 2 ? '' : ' The others can reach each other.'
  return `${counted(away, 'host')} ${away === 1 ? 'is' : 'are'} not answering.${others}`
}

/** With more broken connections than this, the "Needs attention" list shows only their count. */
const namedMax = 3

/** Connection problems between hosts, for the "Needs attention" list. */
export function reachConcerns(reach: ReachOfHosts | undefined): Concern[] {
  const concerns = (reach === undefined ? [] : reachTroubles(reach)).flatMap(concernsOf)
  if (concerns.length <= namedMax) return concerns
  // The first is the most serious.
  const title = `${grouped(concerns.length)} connections between hosts are broken`
  const hosts = [...new Set(concerns.flatMap(concern => concern.hosts))]
  return [{ ...concerns[0]!, hosts, title, since: undefined, next: 'See “Connectivity between hosts” below.', parts: concerns }]
}

export function troubleText({ hosts, text }: ReachTrouble): string {
  return oneLine(`${hosts.join(' and ')} ${text}`, 400)
}

function concernsOf(trouble: ReachTrouble): Concern[] {
  const { code, hosts, text, since } = trouble
  return found(code, { what: text, hosts }).map(finding => ({
    ...findingConcern(finding),
    title: troubleText(trouble),
    since: since === null ? undefined : { atMs: Date.parse(since), atLeast: false }
  }))
}
