/** Something that is wrong, with its remedy. */
export interface Finding {
  /** `problem`: something fails or soon will, and needs action. `warning`: it may become a problem. */
  readonly severity: 'problem' | 'warning'
  /** Kind of finding. Later releases may add kinds. */
  readonly code: string
  /** Names of the affected hosts; empty if the finding is about the whole cluster or the local machine. */
  readonly hosts: readonly string[]
  /** What is wrong, without the names of the hosts. */
  readonly detail: string
  /** What to do. A command in it touches only what `detail` names, and test/cluster/remedies.test.ts has to run it. */
  readonly remedy: string
  /** If it is an effect of hosts being away: their names. Each of them has a finding `host_away`. */
  readonly caused_by?: readonly string[]
}

/** Marks a finding as an effect of these hosts being away, if there are any. */
export function causedBy(away: readonly string[]): Pick<Finding, 'caused_by'> {
  return away.length === 0 ? {} : { caused_by: away }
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
