/** Names that `--peers` accepts. This module does not import the peers themselves, so that `--help` loads quickly. */
export const peerNames = Object.freeze(['redis', 'etcd', 'nats-kv', 'nats-kv-flushed', 'dynomite'] as const)
export type PeerName = (typeof peerNames)[number]

/** NATS KV as it comes, and set to flush each write. */
export type NatsKvName = Extract<PeerName, `nats-kv${string}`>

/** The ways into this store: the TypeScript client, plain NATS at a nats-server or at a data thread's port, and HTTP. */
export const doorNames = ['client', 'nats', 'thread', 'http'] as const
