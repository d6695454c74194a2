/** A value of the followed bucket. */
export interface Value {
  /** The number of the write among those of its key, from 1. */
  readonly version: number
  readonly isPoison?: true
  readonly padding: string
}

export interface Write {
  readonly version: number
  readonly op: 'set' | 'expiring' | 'delete'
  /** `strong`: acknowledged by a quorum of owners. `weak`: acknowledged otherwise, or its replicas may be lost. */
  fate: 'open' | 'strong' | 'weak' | 'refused' | 'indeterminate'
  endedMs: number
  /** Whether it was the last write when a disk was lost that alone had some version of the key. */
  mayBeLost?: true
}

/**
 * All writes to the followed bucket. A key has one write in flight at a time, so a strong write replaces all earlier strong ones.
 * Other writes may become siblings, or appear late.
 */
export class WriteLedger {
  readonly keys = new Map<string, Write[]>()
  count = 0

  begin(key: string, op: Write['op']): Write {
    const writes = this.keys.get(key) ?? []
    const write: Write = { version: writes.length + 1, op, fate: 'open', endedMs: Number.POSITIVE_INFINITY }
    this.keys.set(key, [...writes, write])
    this.count++
    return write
  }

  /** The last write of a key that may have had an effect. */
  last(key: string): Write | undefined {
    return this.keys.get(key)?.findLast(({ fate }) => fate !== 'refused')
  }

  isStrong(key: string, version: number): boolean {
    return this.keys.get(key)?.[version - 1]?.fate === 'strong'
  }

  /** Whether this value can have gone: by its own expiry, or by a later delete or expiring value. */
  mayHaveGone(key: string, version: number): boolean {
    return this.keys
      .get(key)!
      .slice(version - 1)
      .some(({ op, fate }) => op !== 'set' && fate !== 'refused')
  }

  /** A disk is lost that alone had some version of the key. */
  doubt(key: string): void {
    const last = this.last(key)
    if (last !== undefined) last.mayBeLost = true
  }

  /** Whether an indeterminate write may have gone with a disk, and no acknowledged one has followed it. */
  isStranded(key: string): boolean {
    const writes = this.keys.get(key) ?? []
    const acknowledged = writes.findLastIndex(({ fate }) => fate === 'strong' || fate === 'weak')
    return writes.slice(acknowledged + 1).some(({ mayBeLost }) => mayBeLost)
  }

  /** All replicas of some keys are lost, so no write so far is certain to stay. */
  doubtAll(): void {
    for (const writes of this.keys.values()) for (const write of writes) if (write.fate === 'strong') write.fate = 'weak'
  }

  /** Whether a copy with these versions certainly lacks the key's last write, and that was acknowledged before `beforeMs`. */
  isMissing(key: string, versions: readonly number[], beforeMs: number): boolean {
    const last = this.last(key)
    if (last?.fate !== 'strong' || last.endedMs >= beforeMs) return false
    if (last.op === 'set') return !versions.includes(last.version)
    return versions.some(version => version < last.version && this.isStrong(key, version))
  }

  /** The key's last writes, for a message. */
  textOf(key: string): string {
    const text = ({ version, op, fate, endedMs }: Write): string => `${version} ${op} ${fate} at ${(endedMs / 1000).toFixed(3)}`
    return `writes: ${(this.keys.get(key) ?? []).slice(-3).map(text).join(', ')}`
  }
}
