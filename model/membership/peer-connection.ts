/** A connection to another host or to one of its threads. It is either open, or needed but failing to open. */
export interface PeerConnection {
  /** Name of the host. */
  readonly peer: string
  readonly isOpen: boolean
  /** How long it has been in this state, in milliseconds; null if unknown. */
  readonly forMs: number | null
}

/** Picks one connection for each host. A failing connection takes precedence over open ones. */
export function worstOfPeers(connections: readonly PeerConnection[]): readonly PeerConnection[] {
  const worst = new Map<string, PeerConnection>()
  for (const connection of connections) {
    const before = worst.get(connection.peer)
    const isWorse = before === undefined || (before.isOpen && !connection.isOpen)
    const isOlder = before?.isOpen === connection.isOpen && (connection.forMs ?? 0) > (before.forMs ?? 0)
    if (isWorse || isOlder) worst.set(connection.peer, connection)
  }
  return [...worst.values()]
}
