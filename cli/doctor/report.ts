import { listed } from '../../api/wording.ts'
import type { ClusterShown } from '../../ops/cluster/cluster.ts'
import { isAway } from '../../ops/cluster/host-states.ts'
import { awayRemedy } from '../../ops/findings/reason-rows.ts'
import { type Finding, findingLine, ranked } from '../../ops/findings/finding.ts'

/** One cause, as the doctor prints it. */
export interface ReportEntry {
  readonly severity: Finding['severity']
  /** What is wrong, and what to do. */
  readonly lines: readonly string[]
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
  return [
    { severity: 'problem', lines: [...states, ...remedyLines(about)], effects: effectLines(effects) },
    ...others.map(entryOf)
  ]
}

function entryOf(finding: Finding): ReportEntry {
  return { severity: finding.severity, lines: [findingLine(finding), `→ ${finding.remedy}`], effects: [] }
}

/** Hosts that need the same steps share a line. */
function remedyLines(about: ClusterShown): string[] {
  const away = about.hosts.filter(isAway)
  const isOneZone = new Set(away.map(({ zone }) => zone)).size === 1
  const remedies = away.map(host => awayRemedy(about, host, { name: 'HOST', zone: isOneZone ? host.zone : 'ZONE' }))
  return [...new Set(remedies)].map(remedy => {
    const hosts = away.filter((_, at) => remedies[at] === remedy)
    const names = listed(
      hosts.map(({ name }) => name),
      hosts.length
    )
    if (hosts.length > 1) return `→ for each ${hosts.length === away.length ? 'host' : `of ${names}`}: ${remedy}`
    return `→ ${away.length === 1 ? '' : `for ${names}: `}${awayRemedy(about, hosts[0]!)}`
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
