/** How many times slower than usual a machine may be. An emulated one with half a core is up to 50 times slower. */
const slownessMax = 60

/**
 * Time limits for starting, reloading and stopping: the longest usual time, multiplied by `slownessMax`. They only end a wait for
 * something that hangs, since a refusal or an exit is reported at once. Do not use them where a timeout leads to a fail-over.
 * docs/failure-modes.md#timeouts-and-intervals lists those that operators notice.
 */
export const patience = Object.freeze({
  /** A TLS handshake or a login. Higher: a peer without credentials holds its connection for longer. */
  handshakeMs: 1_000 * slownessMax,
  /** One step of another program or thread on this machine. */
  stepMs: 2_000 * slownessMax,
  /** The stop of a host. The files for systemd, Compose and Kubernetes allow at least this. */
  stopMs: 3_000 * slownessMax,
  /** The start of a host, or of a part that loads code and reads data. */
  startMs: 10_000 * slownessMax
})
