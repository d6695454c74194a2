import type { OpenTarget } from './target.ts'
import { startEtcd } from './etcd.ts'
import type { PeerName } from './peer-names.ts'
import { startNatsKv } from './nats-kv.ts'
import { startDynomite, startRedis } from './redis.ts'

/** How to start each system that can be compared with this store, by its name in `--peers`. */
export const peers = Object.freeze({
  redis: startRedis,
  etcd: startEtcd,
  'nats-kv': setting => startNatsKv('nats-kv', setting),
  'nats-kv-flushed': setting => startNatsKv('nats-kv-flushed', setting),
  dynomite: startDynomite
} satisfies Record<PeerName, OpenTarget>)
