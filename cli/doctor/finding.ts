/** What `carillon doctor` found, with its remedy. */
export interface Finding {
  /** `problem`: something fails or soon will, and needs action. `warning`: it may become a problem. */
  readonly severity: 'problem' | 'warning'
  /** Kind of finding. Later releases may add kinds. */
  readonly code: string
  /** Names of the affected hosts; empty if the finding is about the whole cluster or the local machine. */
  readonly hosts: readonly string[]
  /** What is wrong, without the names of the hosts. */
  readonly detail: string
  /** What to do. */
  readonly remedy: string
}
