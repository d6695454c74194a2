import { isDeepStrictEqual } from 'node:util'
import type { Test } from 'tap'
import type { Store } from '../../../api/client/store.ts'
import { until } from '../../../bench/targets/waiting.ts'
import type { GroupShown } from '../../../ops/groups/groups.ts'

export const patient = { timeoutMs: 30_000 }

/** The copy that the consumers of a group keep of a bucket. The group has the bucket's name, and the values of a key only rise. */
export class GroupCopy {
  readonly name: string
  readonly values = new Map<string, number>()
  /** Gaps, errors, keys that were with two consumers at once, and keys that went back to an older value. */
  readonly faults: string[] = []
  readonly #store: Store
  readonly #handled = new Map<string, number>()
  /** The consumer that is working on each key. */
  readonly #holders = new Map<string, string>()
  readonly #failedKeys = new Set<string>()

  /** @param store reads the bucket and the state of the group */
  constructor(store: Store, name: string) {
    this.#store = store
    this.name = name
  }

  /** A write that fails may still take effect after a later one. So its key is not written again. */
  async write(store: Store, key: string, value: number): Promise<void> {
    if (this.#failedKeys.has(key)) return
    await store
      .bucket(this.name)
      .set(key, value)
      .catch(() => this.#failedKeys.add(key))
  }

  /** Adds a consumer in this process, which runs until its store is closed. @param work runs before a change is copied */
  async follow(consumer: string, store: Store, work: (key: string, value: number) => Promise<unknown>): Promise<void> {
    const onGap = ({ why }: { readonly why: string }): void => void this.faults.push(`${consumer} got a gap: ${why}`)
    const feed = store.bucket<number>(this.name).changes({ group: this.name, onGap })
    await feed.ready()
    const consume = async (): Promise<void> => {
      for await (const { key, value } of feed) {
        this.begin(consumer, String(key))
        await work(String(key), value!)
        this.finish(consumer, String(key), value!)
      }
    }
    consume().catch(error => this.faults.push(`${consumer} failed: ${String(error)}`))
  }

  begin(consumer: string, key: string): void {
    const holder = this.#holders.get(key)
    if (holder !== undefined) this.faults.push(`${consumer} got ${key} while ${holder} was working on it`)
    this.#holders.set(key, consumer)
  }

  finish(consumer: string, key: string, value: number): void {
    const before = this.values.get(key) ?? value
    if (value < before) this.faults.push(`${consumer} took ${key} back from ${before} to ${value}`)
    this.values.set(key, value)
    this.#holders.delete(key)
    this.#handled.set(consumer, this.handledBy(consumer) + 1)
  }

  handledBy(consumer: string): number {
    return this.#handled.get(consumer) ?? 0
  }

  /** The group as `carillon groups` shows it; undefined if the hosts cannot tell at the moment. */
  async shown(): Promise<GroupShown | undefined> {
    const shown = await this.#store.admin('groups', { bucket: this.name }).catch(() => undefined)
    return shown?.groups[0]
  }

  /** Waits until a host other than `former` serves the group. @returns its name */
  async host(former?: string): Promise<string> {
    let host: string | null | undefined
    const isServed = async (): Promise<boolean> => typeof (host = (await this.shown())?.host) === 'string' && host !== former
    await until(`a host serves the group${former === undefined ? '' : ` in place of ${former}`}`, isServed, 60_000)
    return host!
  }

  /** Call after the last write. Checks that the group has these consumers and catches up, and that the copy is right. */
  async check(t: Test, consumers: number): Promise<void> {
    const content: Record<string, number> = {}
    for await (const { key, value } of this.#store.bucket<number>(this.name).entries({ consistency: 'quorum', ...patient }))
      content[key] = value
    const state = async () => {
      const shown = await this.shown()
      const outdated = Object.keys(content).filter(key => this.values.get(key) !== content[key])
      return { consumers: shown?.consumers, behind: shown?.behind, keys: this.values.size, outdated }
    }
    const wanted = { consumers, behind: 0, keys: Object.keys(content).length, outdated: [] }
    let last: unknown
    // The comparison below shows what is wrong.
    await until('the group has caught up', async () => isDeepStrictEqual((last = await state()), wanted), 60_000).catch(() => {})
    t.strictSame(last, wanted, 'the copy equals the bucket, and the group is 0 behind')
    t.strictSame(this.faults, [], 'no gap, no key with two consumers at once, and none that went back')
  }
}
