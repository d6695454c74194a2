import type { Admin } from '../../ops/admin.ts'
import { adminAnswer } from '../../ops/admin-requests.ts'
import type { ValueOperation } from '../../api/client/calls/apply-operation.ts'
import type { ChangesOptions } from '../../api/client/feeds/change-feed.ts'
import { errorOf } from '../../api/requests/errors.ts'
import type { Ttl } from '../../api/client/operation-options.ts'
import type { WatchGap } from '../../api/client/watches/watch.ts'
import { refusalOf } from '../../api/nats/request-keys.ts'
import type { NewPair, RequestOptions } from '../../cli/connection/cluster.ts'
import type { Access, KeyUse } from '../../model/access/access.ts'
import { keyOf, keyOfText } from '../../model/key.ts'
import { TestCluster } from './test-cluster.ts'

/** A test cluster as a user sees it: each request is checked as the doors check it. Watches and feeds are stopped at once. */
export class AskedCluster extends TestCluster {
  readonly #access: Access
  readonly #admin: Admin

  constructor(access: Access, admin: Admin) {
    super()
    this.#access = access
    this.#admin = admin
  }

  override async get(bucket: string, key: Uint8Array, options: RequestOptions) {
    this.#check('read', keyOf(bucket, key))
    return super.get(bucket, key, options)
  }

  override async put(bucket: string, key: Uint8Array, pair: NewPair, options: RequestOptions) {
    this.#check('write', keyOf(bucket, key))
    return super.put(bucket, key, pair, options)
  }

  override async touch(bucket: string, key: Uint8Array, seconds: number, options: RequestOptions) {
    this.#check('write', keyOf(bucket, key))
    return super.touch(bucket, key, seconds, options)
  }

  override async increment(bucket: string, key: Uint8Array, by: number, ttl: Ttl | undefined, options: RequestOptions) {
    this.#check('write', keyOf(bucket, key))
    return super.increment(bucket, key, by, ttl, options)
  }

  override async apply(
    bucket: string,
    key: Uint8Array,
    operation: ValueOperation,
    ttl: Ttl | undefined,
    options: RequestOptions
  ) {
    this.#check('write', keyOf(bucket, key))
    return super.apply(bucket, key, operation, ttl, options)
  }

  override async delete(bucket: string, key: Uint8Array, context: string | undefined, options: RequestOptions) {
    this.#check('write', keyOf(bucket, key))
    return super.delete(bucket, key, context, options)
  }

  override async *tryMerge(bucket: string, module: URL, prefix: string, timeoutMs: number) {
    this.#check('read', keyOfText(bucket, prefix))
    yield* super.tryMerge(bucket, module, prefix, timeoutMs)
  }

  override async *watch(bucket: string, _stop: AbortSignal, onReady: () => void, onGap: (gap: WatchGap) => void) {
    this.#check('read', `${bucket}\0`)
    yield* super.watch(bucket, AbortSignal.abort(), onReady, onGap)
  }

  override async *changes(bucket: string, options: ChangesOptions) {
    this.#check('read', keyOfText(bucket, options.prefix ?? ''))
    yield* super.changes(bucket, options, AbortSignal.abort())
  }

  override async admin(name: string, request: Readonly<Record<string, unknown>>): Promise<unknown> {
    const reply = await adminAnswer(this.#admin, name, Buffer.from(JSON.stringify(request)), undefined, this.#access)
    return JSON.parse(reply) as unknown
  }

  #check(use: KeyUse, keys: string): void {
    const why = refusalOf(this.#access, use, keys)
    if (why !== undefined) throw errorOf(why)
  }
}
