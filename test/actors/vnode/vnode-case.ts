import t from 'tap'
import type { KeyClasses } from '../../../actors/ring/key-classes.ts'
import type { VnodeMessage, VnodeReply } from '../../../actors/vnode/vnode-protocol.ts'
import type { Key } from '../../../model/key.ts'
import { decodeSiblingsOrEmpty } from '../../../model/versions/siblings-codec.ts'
import { type VersionVector, vnodeIdOf } from '../../../model/versions/version-vector.ts'
import { CountingDotClock } from '../../../storage/dot-clock.ts'
import { fits } from '../../patterns.ts'
import { CoordinatorRig, key, self, uidOfHost } from '../coordinator/coordinator-rig.ts'
import { recordOf } from '../records.ts'

/* Tables of cases for one real vnode: messages and faults in, replies and the disk out. */

/** Something that happens to the vnode. No time passes in it. */
export type Step = (rig: CoordinatorRig) => void

/** A case is checked only for what it names. */
interface Outcome {
  /** Patterns for all replies since the last step began. */
  readonly replies?: readonly object[]
  /** The counters of the versions that the disk has under the table's key, after a power cut. */
  readonly kept?: readonly number[]
}

type Request<M = VnodeMessage> = M extends unknown ? Omit<M, 'replyTo'> : never

const flushMs = 10
const settleMs = 200
const hurried = new WeakSet<Step>()

export const ownId = vnodeIdOf(uidOfHost(self), 1)
export const [idA, idB] = [vnodeIdOf(uidOfHost('h2'), 1), vnodeIdOf(uidOfHost('h3'), 1)]
export const classes: KeyClasses = { replicas: 3, others: [] }

export function table(
  subject: string,
  cases: Readonly<Record<string, readonly [readonly Step[], Outcome]>>,
  stored: Key = key
): void {
  for (const [name, [steps, { replies, kept }]] of Object.entries(cases))
    t.test(`${subject}: ${name}`, async t => {
      let rig: CoordinatorRig | undefined = undefined
      const failures = (): number => rig?.store.failures ?? 0
      const dots = new CountingDotClock({ vnode: ownId, counter: 0 }, { failures, now: () => 0, renew() {} })
      rig = new CoordinatorRig({ flushMs, dots })
      let earlier = 0
      for (const step of steps) {
        earlier = rig.replies.length
        step(rig)
        rig.run(hurried.has(step) ? flushMs / 10 : settleMs)
      }
      t.equal(rig.crashes.length, steps.filter(step => step === restart).length, rig.crashes.join() || 'no crash')
      if (replies !== undefined) fits(t, rig.replies.slice(earlier), replies)
      if (kept === undefined) return
      rig.disk.losePower()
      const { versions } = decodeSiblingsOrEmpty(rig.disk.pairs(0)?.get(stored) ?? new Uint8Array(0))
      t.strictSame(
        versions.map(({ counter }) => counter),
        kept
      )
    })
}

/** The case goes on, or ends, once the step's writes are committed but not flushed. Any other step is given time to complete. */
export function unflushed(step: Step): Step {
  const copy: Step = rig => step(rig)
  hurried.add(copy)
  return copy
}

export function send(request: Request): Step {
  return rig => rig.sendToVnode(replyTo => ({ ...request, replyTo }) as VnodeMessage)
}

export const restart: Step = rig => rig.crashVnode()
export const diskFills: Step = rig => void (rig.disk.full = true)
export const diskFrees: Step = rig => void (rig.disk.full = false)

export function damage(damaged: Key): Step {
  return rig => rig.disk.corrupt(0, damaged)
}

export const value = (counter: number, id = idA): Uint8Array => recordOf(id, counter)
export const tombstone = (counter: number, id = idA): Uint8Array =>
  recordOf(id, counter, { tombstone: true, value: Buffer.alloc(0) })

const terms = { key, resolver: 'siblings', durability: 'flushed' } as const
const plain = { value: Buffer.from('v'), contentType: '', tombstone: false, context: undefined, modifiedMs: 1, expiresMs: 0 }
export const target = uidOfHost('h4')

type More<K> = Partial<Extract<VnodeMessage, { kind: K }>>
export const write = (more: More<'write'> = {}): Step => send({ kind: 'write', ...terms, ...plain, ...more })
export const replicate = (siblings: Uint8Array, more: More<'replicate'> = {}): Step =>
  send({ kind: 'replicate', siblings, ...terms, ...more })
export const hint = (siblings: Uint8Array, more: More<'hint'> = {}): Step =>
  send({ kind: 'hint', target, siblings, ...terms, ...more })
export const prepare = send({ kind: 'prepare-floor', n: 3 })

/** @param at which of the tokens so far it uses; the last by default */
export function raise(floor: VersionVector, at = -1): Step {
  return rig => {
    const { token } = (rig.replies as unknown as VnodeReply[]).filter(reply => reply.kind === 'floor-prepared').at(at)!
    send({ kind: 'raise-floor', n: 3, classes, token, floor, purges: [] })(rig)
  }
}

export const stored = { replies: [{ kind: 'stored', durability: 'flushed' }] }
export const silent = { replies: [] }
export const failed = (code: string): Outcome => ({ replies: [{ kind: 'failed', fault: { code } }] })
