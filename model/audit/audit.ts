import type { AuditNote } from './audit-note.ts'

export interface Act extends Pick<AuditNote, 'door' | 'act' | 'arguments' | 'outcome' | 'address' | 'inbox' | 'identity'> {
  /** Name of the user. The default, null, stands for the cluster's token. */
  readonly user?: string | null
  /** Whether the act is one of many with the same purpose, such as the records of a restore. Such acts are counted together. */
  readonly isPart?: boolean
}

/**
 * A client whose credentials were missing or wrong. If `user` is set, the credentials were valid, but that user lacks the
 * permission; null stands for the cluster's token.
 */
export type Refusal = Pick<AuditNote, 'door' | 'act' | 'address' | 'inbox'> & { readonly user?: string | null }

/** Where the doors of a host record what operators do and which clients are refused. */
export interface Audit {
  act(act: Act): void
  refused(refusal: Refusal): void
}

export const noAudit: Audit = Object.freeze({ act() {}, refused() {} })
