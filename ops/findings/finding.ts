import type { Advice } from '../../model/remedy.ts'

/** Something that is wrong, with its remedy. The rows of `health-table.ts` make them. */
export interface Finding extends Advice {
  /** `problem`: something fails or soon will, and needs action. `warning`: it may become a problem. */
  readonly severity: 'problem' | 'warning'
  /** Kind of finding. Later releases may add kinds. */
  readonly code: string
  /** Names of the affected hosts; empty if the finding is about the whole cluster or the local machine. */
  readonly hosts: readonly string[]
  /** What is wrong, without the names of the hosts. */
  readonly detail: string
  /** If `detail` goes on with an explanation: its beginning, which a colon and a space follow. */
  readonly headline?: string
  /** If it is an effect of hosts being away: their names. Each of them has a finding `host_away`. */
  readonly caused_by?: readonly string[]
  /** The part of `remedy` that helps while hosts stay away, if there is one. */
  readonly workaround?: string
}

/** Problems come first. Within a severity, the order stays. */
export function ranked(findings: readonly Finding[]): Finding[] {
  const all = merged(findings)
  return ['problem', 'warning'].flatMap(severity => all.filter(finding => finding.severity === severity))
}

/** What is wrong, and at which hosts. */
export function findingLine({ hosts, detail }: Finding): string {
  return hosts.length === 0 ? detail : `${hosts.join(', ')}: ${detail}`
}

/** Combines findings that differ only in their hosts, such as those of hosts that share a disk. */
function merged(findings: readonly Finding[]): Finding[] {
  const byText = new Map<string, Finding>()
  for (const finding of findings) {
    const text = JSON.stringify([finding.severity, finding.code, finding.detail, finding.remedy])
    const same = byText.get(text)
    byText.set(text, same === undefined ? finding : { ...same, hosts: [...new Set([...same.hosts, ...finding.hosts])] })
  }
  return [...byText.values()]
}
