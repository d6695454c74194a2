/** Counts of request outcomes since the client was created. */
export class AttemptFigures {
  retries = 0
  hedges = 0
  timeouts = 0
  refused = 0
  /** Gets that owners answered without a coordinator. */
  direct = 0
  /** Gets that shared the answer of another get for the same key. */
  shared = 0
  /** Writes given up because their host or the connection was lost before the reply. */
  lost = 0
}
