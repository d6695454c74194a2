import { closeSync, openSync, writeSync } from 'node:fs'
import { type Key, keyOfText, keyText } from '../model/key.ts'
import { ReadCheck } from '../simulation/checks/read-check.ts'
import { bitOf, type Fate, indicesOf, type WriteEvent, WriteHistory } from '../simulation/checks/write-history.ts'

/**
 * The history of all writes, kept outside the cluster and on another disk. Each write has an id, which is its value. Keys are
 * written as `bucket/key`. The simulator's checks judge the history.
 */
export class Ledger {
  readonly #file: number
  readonly #history = new WriteHistory()
  readonly #writes = new Map<string, WriteEvent>()

  /** @param path file that gets one line of JSON per event, for finding the cause of a violation */
  constructor(path: string) {
    this.#file = openSync(path, 'a')
  }

  get attempts(): number {
    return this.#history.attempts
  }

  get acknowledgements(): number {
    return this.#history.acknowledged
  }

  get keys(): string[] {
    return [...this.#history.keys.keys()].map(keyText)
  }

  /**
   * Call this before the write is sent.
   * @param seen ids that its writer had read before; 'whatever' for a delete without a context
   */
  begin(id: string, key: string, seen: readonly string[] | 'whatever', isDelete = false): void {
    this.note({ id, key, seen, ...(isDelete ? { isDelete } : {}) })
    const isBlind = seen === 'whatever'
    const seenIds = isBlind ? [] : seen.flatMap(each => this.#writes.get(each)?.id ?? [])
    this.#writes.set(id, this.#history.begin(keyOf(key), isDelete ? 'delete' : 'put', seenIds, isBlind, { name: id }))
  }

  end(id: string, fate: Exclude<Fate, 'open'>, why = ''): void {
    this.note({ id, fate, ...(why === '' ? {} : { why }) })
    const write = this.#writes.get(id)
    if (write === undefined) throw new RangeError(`the write ${id} has not begun`)
    this.#history.settle(write, fate)
  }

  /** Adds a note for finding causes. */
  note(what: Readonly<Record<string, unknown>>): void {
    writeSync(this.#file, `${JSON.stringify({ ms: Math.round(performance.now()), ...what })}\n`)
  }

  close(): void {
    closeSync(this.#file)
  }

  /**
   * @param finals ids that are present at the end, by key; it includes keys without values
   * @returns a line for each violation
   */
  check(finals: ReadonlyMap<string, readonly string[]>): string[] {
    const check = new ReadCheck(
      this.#history,
      () => 0,
      id => this.#writes.get(id)
    )
    for (const [text, present] of finals) {
      const key = keyOf(text)
      check.read(key, present, { acknowledged: this.#history.of(key).acknowledged, isFinal: true }, 'the last read')
    }
    return check.violations.map(({ invariant, text }) => `${invariant}: ${text}`)
  }

  /**
   * For a cluster without deletes, at rest.
   * @param replicas for each host: key → ids of the values there
   * @param prefix only writes whose ids begin with it count
   * @returns a line for each acknowledged write that is on fewer than `copies` hosts (I1). A host also counts if it has replaced
   * the write with one that had seen it.
   */
  underReplicated(replicas: readonly ReadonlyMap<string, readonly string[]>[], copies: number, prefix = ''): string[] {
    return [...this.#history.keys.values()].flatMap(({ key, events, acknowledged }) => {
      const text = keyText(key)
      const held = replicas.map(replica => this.#covered(key, replica.get(text) ?? []))
      return indicesOf(acknowledged).flatMap(index => {
        const write = events[index]!
        const found = held.filter(covered => (covered & bitOf(write)) !== 0n).length
        if (found >= copies || !write.name.startsWith(prefix)) return []
        return `I1: ${write.name} of ${text} was acknowledged as flushed, and is on ${found} disks, not on ${copies}`
      })
    })
  }

  /** Set of indices: these writes to the key, and all that their writers had seen. */
  #covered(key: Key, ids: readonly string[]): bigint {
    let covered = 0n
    for (const id of ids) {
      const write = this.#writes.get(id)
      if (write?.key === key) covered |= bitOf(write) | write.ancestors
    }
    return covered
  }
}

function keyOf(text: string): Key {
  const slash = text.indexOf('/')
  return keyOfText(text.slice(0, slash), text.slice(slash + 1))
}
