/** The user whose consumer made a group. This is a stored format. */
export interface GroupOwner {
  /** '' for the cluster's token, and for a program that embeds a host. */
  readonly user: string
  /** False if only the request's inbox named the user. Any reader of the bucket can name that inbox. */
  readonly isProven: boolean
}

/** The user behind a member's request. */
export interface GroupCaller extends GroupOwner {
  /** Whether it has the rights that a reset of the group needs. */
  readonly mayReset: boolean
}

/**
 * Whether a caller's `since` may replace a group's position.
 * @param caller undefined if the request has passed a host that does not name callers, as up to wire 16
 */
export function mayMove(caller: GroupCaller | undefined, owner: GroupOwner | undefined): boolean {
  if (caller === undefined || owner === undefined || caller.mayReset) return true
  return caller.user === owner.user && (caller.isProven || !owner.isProven)
}
