// The table of health has one row for each code. `carillon status`, `carillon wait`, the doctor and the console take severities,
// causes and remedies only from here, so it runs in a browser, too.
//
// To add a code, write its row, and call `reasonOf` in `clusterHealthOf` or `found` in a check. Then give it a meaning in
// ops/findings-document.ts. After any change of a row, build, and run node build/ops/findings-document.js.
import { type Advice, adviceOf } from '../../model/remedy.ts'
import type { ClusterOutline } from '../cluster/host-remedies.ts'
import { checkRows } from './check-rows.ts'
import type { Finding } from './finding.ts'
import type { CheckRow, ReasonRow, Severity } from './health-row.ts'
import { machineRows } from './machine-rows.ts'
import { reasonRows } from './reason-rows.ts'

const findingRows = { ...checkRows, ...machineRows }
export const healthTable = { ...reasonRows, ...findingRows }

export type CheckCode = keyof typeof findingRows
export type FactsOf<Code extends CheckCode> = (typeof findingRows)[Code] extends CheckRow<infer Facts> ? Facts : never

/** Kind of a reason why a cluster is not healthy. Kinds may be added: show the `detail` of unknown ones. */
export type HealthCode = keyof typeof reasonRows
export type MembersOf<Code extends HealthCode> = Parameters<(typeof reasonRows)[Code]['detail']>[0]

interface ReasonBase {
  /** Name of the affected host; null if the reason concerns the whole ring. */
  readonly host: string | null
  /** One sentence for people, without a full stop. Programs use the other members. */
  readonly detail: string
  /** Hosts of 0.6.0 and earlier leave it out, and also the members that depend on the code. */
  readonly severity?: Severity
}

export type HealthReason = {
  [Code in HealthCode]: ReasonBase & { readonly code: Code } & Readonly<Partial<MembersOf<Code>>>
}[HealthCode]

/** @param sentence replaces that of the row, if the caller knows more than the members say */
export function reasonOf<Code extends HealthCode>(
  code: Code,
  host: string | null,
  members: MembersOf<Code>,
  sentence?: string
): HealthReason {
  const row = reasonRows[code] as ReasonRow<object>
  const what = row.detail(members)
  const detail = sentence ?? (host === null ? what : (row.named?.(host, what, members) ?? `${host}: ${what}`))
  return { code, host, detail, severity: row.severity, ...members } as HealthReason
}

/** The row of a reason. For one of a later release, it is made from what the reason says. */
export function rowOf({ code, detail, severity = 'warning' }: HealthReason): ReasonRow<object> {
  if (Object.hasOwn(reasonRows, code)) return reasonRows[code] as ReasonRow<object>
  const remedy = 'see the manual of the hosts’ release'
  return { severity, mayRefuse: severity === 'problem', holdsStop: true, detail: () => detail, cause: '', remedy }
}

export function remedyOf(reason: HealthReason, cluster: ClusterOutline): Advice {
  const { remedy } = rowOf(reason)
  return adviceOf(typeof remedy === 'function' ? remedy(reason, cluster) : remedy)
}

/** The hosts whose absence explains a reason; none if it has a cause of its own. */
export function causesOf(reason: HealthReason, cluster: ClusterOutline): readonly string[] {
  return rowOf(reason).causedBy?.(reason, cluster) ?? []
}

/** The finding that a reason is, unless it is a note. */
export function reasonFindings(reason: HealthReason, cluster: ClusterOutline): Finding[] {
  const { severity, detail } = rowOf(reason)
  if (severity === 'note') return []
  const { code, host } = reason
  return [
    {
      severity,
      code,
      hosts: host === null ? [] : [host],
      detail: reason.severity === undefined ? reason.detail : detail(reason),
      ...remedyOf(reason, cluster),
      ...causedBy(causesOf(reason, cluster))
    }
  ]
}

/** What a check has seen. */
export interface Seen {
  /** What is wrong, with its figures, and without the names of `hosts`. */
  readonly what: string
  /** A longer explanation, such as an error. */
  readonly why?: string | undefined
  readonly hosts?: readonly string[]
  /** The hosts whose absence explains it. */
  readonly away?: readonly string[]
}

/** The finding for what a check has seen; none if the row of the code says that the facts are fine. */
export function found<Code extends CheckCode>(code: Code, seen: Seen | string, facts: FactsOf<Code>): Finding[]
export function found(
  code: { [Code in CheckCode]: void extends FactsOf<Code> ? Code : never }[CheckCode],
  seen: Seen | string
): Finding[]
export function found(code: CheckCode, seen: Seen | string, facts?: unknown): Finding[] {
  const row = findingRows[code] as CheckRow<unknown>
  const severity = typeof row.severity === 'string' ? row.severity : row.severity(facts)
  if (severity === undefined) return []
  const { what, why, hosts = [], away = [] }: Seen = typeof seen === 'string' ? { what: seen } : seen
  const workaround = row.workaround?.(facts)
  return [
    {
      severity,
      code,
      hosts,
      ...(why === undefined ? { detail: what } : { detail: `${what}: ${why}`, headline: what }),
      ...adviceOf(typeof row.remedy === 'function' ? row.remedy(facts) : row.remedy),
      ...causedBy(away),
      ...(workaround !== undefined && { workaround })
    }
  ]
}

function causedBy(away: readonly string[]): Pick<Finding, 'caused_by'> {
  return away.length === 0 ? {} : { caused_by: away }
}

/** A finding or a reason. */
interface Coded {
  readonly code: string
  readonly severity?: Severity
}

function knownRow(code: string): (typeof healthTable)[keyof typeof healthTable] | undefined {
  return Object.hasOwn(healthTable, code) ? healthTable[code as keyof typeof healthTable] : undefined
}

/** Empty for a code of a later release. */
export function causeOf({ code }: Coded): string {
  return knownRow(code)?.cause ?? ''
}

/** Whether it is true that every key can be read and written, if these are all the reasons and findings. */
export function servesAllKeys(troubles: readonly Coded[]): boolean {
  return !troubles.some(({ code, severity }) => knownRow(code)?.mayRefuse ?? severity === 'problem')
}
