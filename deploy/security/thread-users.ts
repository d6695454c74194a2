import { Gate } from '../../api/access/gate.ts'
import type { AuditTrail } from '../../ops/audit/audit-trail.ts'
import { type Access, fullAccess } from '../../model/access/access.ts'
import type { User } from '../../model/access/user-table.ts'
import { certificateSecretOf } from './host-secrets.ts'
import type { CommonSettings } from '../threads/thread-settings.ts'

/** The users, as the doors of a data thread see them. */
export class ThreadUsers {
  readonly gate: Gate
  readonly audit: AuditTrail
  /** Looks up the address of a client that is connected to this thread. */
  addressAt: ((inbox: string) => string | undefined) | undefined

  constructor({ host, users }: CommonSettings, audit: AuditTrail) {
    this.gate = new Gate(host.token, users, certificateSecretOf(host))
    this.audit = audit
  }

  renew(users: readonly User[]): void {
    this.gate.renew(users)
  }

  /** What a user may do; undefined if no user has this name. */
  readonly accessOf = (user: string): Access | undefined => this.gate.accessOfUser(user)

  /** What the sender of a message may do. @param user undefined for the cluster's token */
  accessOfSender(user: string | undefined): Access | undefined {
    return user === undefined ? fullAccess : this.gate.accessOfUser(user)
  }

  /** Records in the audit that a user was refused access to keys. @param inbox where the user's client awaits replies */
  readonly refused = (user: string, act: string, inbox: string): void => {
    const address = this.addressAt?.(inbox) ?? null
    this.audit.refused({ door: 'nats', act, address, ...(address === null ? { inbox } : {}), user })
  }
}
