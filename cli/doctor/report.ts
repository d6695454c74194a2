import { listed } from '../../api/wording.ts'
import { groupedBy } from '../../model/grouping.ts'
import type { ClusterShown } from '../../ops/cluster/cluster.ts'
import { isAway } from '../../ops/cluster/host-states.ts'
import { awayWays } from '../../ops/findings/host-ways.ts'
import { type Finding, findingLine, ranked, type Way } from '../../ops/findings/finding.ts'

/** One cause, as the doctor prints it. */
export interface ReportEntry {
  readonly severity: Finding['severity']
  /** What is wrong. */
  readonly lines: readonly string[]
  readonly ways: readonly Way[]
  readonly effects: readonly string[]
}

/** Further effects of the same kind are only counted: a lost quorum has two for each bucket. */
const likeEffectsMax = 2

/** The hosts that are away come first, as one entry with their effects. @param about undefined if no host has answered */
export function reportOf(findings: readonly Finding[], about: ClusterShown | undefined): ReportEntry[] {
  const causes = findings.filter(({ code, hosts }) => code === 'host_away' && hosts.length > 0)
  if (about === undefined || causes.length === 0) return findings.map(entryOf)
  const effects = findings.filter(finding => finding.caused_by !== undefined)
  const others = findings.filter(finding => finding.caused_by === undefined && !causes.includes(finding))
  const states = ranked(causes.map(cause => ({ ...cause, remedy: '' }))).map(findingLine)
  return [{ severity: 'problem', lines: states, ways: waysOfAway(about), effects: effectLines(effects) }, ...others.map(entryOf)]
}

function entryOf(finding: Finding): ReportEntry {
  return { severity: finding.severity, lines: [findingLine(finding)], ways: waysIn(finding.ways ?? finding.remedy), effects: [] }
}

function waysIn(remedy: string | readonly Way[]): readonly Way[] {
  return typeof remedy === 'string' ? [{ text: remedy, commands: [] }] : remedy
}

/** Hosts that need the same steps share them. */
function waysOfAway(about: ClusterShown): Way[] {
  const away = about.hosts.filter(isAway)
  const isOneZone = new Set(away.map(({ zone }) => zone)).size === 1
  const general = away.map(host => awayWays(about, host, { name: 'HOST', zone: isOneZone ? host.zone : 'ZONE', newName: 'NEW' }))
  return [...groupedBy([...away.keys()], at => JSON.stringify(general[at])).values()].flatMap(places => {
    const names = listed(
      places.map(at => away[at]!.name),
      places.length
    )
    const [first, ...others] = waysIn(places.length > 1 ? general[places[0]!]! : awayWays(about, away[places[0]!]!))
    const whom = places.length === 1 ? names : `each ${places.length === away.length ? 'host' : `of ${names}`}`
    return [away.length === 1 ? first! : { ...first!, text: `for ${whom}: ${first!.text}` }, ...others]
  })
}

/** An effect shows only its workaround, since the rest of its remedy just asks for the hosts. */
function effectLines(effects: readonly Finding[]): string[] {
  return [...new Set(effects.map(({ code }) => code))].flatMap(code => {
    const like = effects.filter(effect => effect.code === code)
    const shown = like.filter((effect, at) => at < likeEffectsMax || effect.workaround !== undefined)
    const lines = shown.map(effect => findingLine(effect) + (effect.workaround === undefined ? '' : ` → ${effect.workaround}`))
    return shown.length === like.length
      ? lines
      : [...lines, `${like.length - shown.length} more of this kind, which --json lists`]
  })
}
