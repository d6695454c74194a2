import type { Remedy } from '../../model/remedy.ts'
import type { ClusterOutline } from '../cluster/host-remedies.ts'
import type { Finding } from './finding.ts'

/** A `note` is about something that goes on as intended. It needs no action, so it is no finding. */
export type Severity = Finding['severity'] | 'note'

/** What every row of the table of health says about its code. */
interface Row {
  /** Why it happens, or what follows from it. No figures, names or full stop. */
  readonly cause: string
  /** Whether requests may be refused because of it. Nothing may then claim that every key can be read and written. */
  readonly mayRefuse: boolean
}

/** A row for something that a check finds. `Facts` are what its severity and remedy depend on. */
export interface CheckRow<Facts> extends Row {
  /** A function returns undefined if the facts are fine. */
  readonly severity: Finding['severity'] | ((facts: Facts) => Finding['severity'] | undefined)
  /** A command in it touches only what the finding names, and test/cluster/membership/remedies.test.ts has to run it. */
  readonly remedy: Remedy | ((facts: Facts) => Remedy)
  /** See `Finding.workaround`. */
  readonly workaround?: (facts: Facts) => string | undefined
}

/** A row for a reason why a cluster is not healthy. `Members` are those that the reason has in JSON. */
export interface ReasonRow<Members> extends Row {
  readonly severity: Severity
  /** Whether it makes the stop of a host more dangerous, so that `carillon wait` waits for its end. */
  readonly holdsStop: boolean
  /** What is wrong, without the name of the host. */
  readonly detail: (members: Members) => string
  /** The same with the name of the host, if `NAME: detail` does not read well. */
  readonly named?: (host: string, detail: string, members: Members) => string
  /** Replaces `cause` if the members tell more. */
  readonly knownCause?: (members: Partial<Members>) => string | undefined
  /** As in `CheckRow`. Hosts of 0.6.0 and earlier send no members. */
  readonly remedy: Remedy | ((reason: Partial<Members> & { readonly host: string | null }, cluster: ClusterOutline) => Remedy)
  /** The hosts whose absence explains it, if that can be its cause. */
  readonly causedBy?: (members: Partial<Members>, cluster: ClusterOutline) => readonly string[]
}

export const checkRow = <Facts = void>(row: CheckRow<Facts>): CheckRow<Facts> => row
export const reasonRow = <Members extends object = object>(row: ReasonRow<Members>): ReasonRow<Members> => row

type Bounds = Readonly<Record<Finding['severity'], number>>

/** The severity of a figure that must not fall. */
export function below({ warning, problem }: Bounds, value: number): Finding['severity'] | undefined {
  return value < problem ? 'problem' : value < warning ? 'warning' : undefined
}

/** The severity of a figure that must not rise. */
export function from({ warning, problem }: Bounds, value: number): Finding['severity'] | undefined {
  return value >= problem ? 'problem' : value >= warning ? 'warning' : undefined
}
