import { remedyIn, type Way, waysIn } from '../../model/remedy.ts'
import type { ClusterShown } from '../../ops/cluster/cluster.ts'
import { isAway } from '../../ops/cluster/host-states.ts'
import { outageWays } from '../../ops/findings/host-ways.ts'
import { type Finding, findingLine, ranked } from '../../ops/findings/finding.ts'
import { awayText } from '../../ops/findings/reason-rows.ts'
import { joined } from '../text/wrapping.ts'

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
  if (about === undefined || causes.length === 0) return findings.map(finding => entryOf(finding, about))
  const effects = findings.filter(finding => finding.caused_by !== undefined)
  const others = findings.filter(finding => finding.caused_by === undefined && !causes.includes(finding))
  const states = ranked(causes.map(cause => ({ ...cause, remedy: '' }))).flatMap(awayLines)
  return [
    { severity: 'problem', lines: states, ways: outageWays(about, about.hosts.filter(isAway)), effects: effectLines(effects) },
    ...others.map(finding => entryOf(finding, about))
  ]
}

/** The state comes first, as in `carillon status`. What this command has seen of the hosts follows it. */
function awayLines({ hosts, detail, headline = detail }: Finding): string[] {
  const seen = detail.slice(`${headline}: `.length)
  return [awayText(hosts, headline), ...(seen === '' ? [] : [`seen from here: ${seen}`])]
}

/** If the finding is a reason of one host, this is the sentence that `carillon status` and the console show. */
function lineOf(finding: Finding, about: Partial<ClusterShown> | undefined): string {
  const same = about?.health?.reasons.find(
    ({ code, host, detail }) => code === finding.code && host === finding.hosts.join() && detail.endsWith(finding.detail)
  )
  return same?.detail ?? findingLine(finding)
}

function entryOf(finding: Finding, about: ClusterShown | undefined): ReportEntry {
  return { severity: finding.severity, lines: [lineOf(finding, about)], ways: waysIn(remedyIn(finding)), effects: [] }
}

/** An effect shows only its workaround, since the rest of its remedy just asks for the hosts. Its command stays on one line. */
function effectLines(effects: readonly Finding[]): string[] {
  return [...new Set(effects.map(({ code }) => code))].flatMap(code => {
    const like = effects.filter(effect => effect.code === code)
    const shown = like.filter((effect, at) => at < likeEffectsMax || effect.workaround !== undefined)
    const lines = shown.map(
      effect =>
        findingLine(effect) + (effect.workaround === undefined ? '' : ` → ${effect.workaround.replace(/carillon .*/, joined)}`)
    )
    return shown.length === like.length
      ? lines
      : [...lines, `${like.length - shown.length} more of this kind (use --json to list them)`]
  })
}
