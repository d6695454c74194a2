const pauseMsMin = 100
/** Higher: a server that returns is found later, but many clients that wait for it open fewer connections. */
const pauseMsMax = 2_000
/** The pause as a share of the outage so far. So a short outage is hardly prolonged. */
const outageShare = 0.25

/**
 * How long a host or a client waits before its next attempt to connect. Up to half is taken off at random, so that connections that
 * were lost together do not return together.
 * @param outageMs time since the first attempt
 */
export function reconnectPauseMs(outageMs: number): number {
  return Math.min(pauseMsMax, Math.max(pauseMsMin, outageShare * outageMs)) * (1 - Math.random() / 2)
}

/** As long as a first connection may take. Higher: a frozen server delays the search for another one for longer. */
const stepMsMax = 5_000

/** Time limit for one step of an attempt to reconnect. It grows with the outage, since the network may only be slow. */
export function reconnectStepMs(usualMs: number, outageMs: number): number {
  return Math.ceil(Math.max(usualMs, Math.min(stepMsMax, outageShare * outageMs)))
}
