import { StoreError } from '../api/requests/errors.ts'
import { keyOfText } from '../model/key.ts'
import { KeyHistories } from '../simulation/checks/key-histories.ts'
import type { KeyOperation } from '../simulation/checks/linearizability.ts'
import type { ChaosHost } from './chaos-host.ts'
import { type Client, forever, nextId, workloadBucket } from './load-client.ts'

const timeoutMs = 2_000
const keysAtOnce = 4
/** All clients move on to new keys after this time, so that the check stays fast. */
const keySetMs = 3_000
const bucketName = workloadBucket.consistent

/** What all clients of this process have seen of the consistent bucket. */
export const histories = new KeyHistories(() => performance.now())

/** @throws {Error} the cluster refuses */
export async function makeConsistent({ http }: ChaosHost, bucket: string): Promise<void> {
  const response = await fetch(`${http}/api/v1/buckets/${bucket}`, {
    method: 'PUT',
    headers: { 'content-type': 'application/json' },
    body: '{"type":"consistent"}'
  })
  if (response.status !== 200) throw new Error(`the bucket cannot be made consistent: ${await response.text()}`)
}

/** Reads, writes, creates, replaces and deletes keys of a consistent bucket, and records what happened. */
export async function consistentClient(client: Client): Promise<void> {
  /** What this client last read: the values and their ETags. */
  const seen = new Map<string, { readonly value: string; readonly etag: string }>()
  await forever(client, () => act(client, seen))
}

async function act(client: Client, seen: Map<string, { readonly value: string; readonly etag: string }>): Promise<void> {
  const { random, store, tally } = client
  const bucket = store.bucket<string>(bucketName)
  const key = `k${Math.floor(performance.now() / keySetMs) * keysAtOnce + random.below(keysAtOnce)}`
  const known = seen.get(key)
  const roll = random.next()
  const value = nextId(client)
  const calledMs = performance.now()
  const note = (operation: Omit<KeyOperation, 'calledMs' | 'returnedMs'>, returnedMs = performance.now()): void =>
    histories.add(keyOfText(bucketName, key), { ...operation, calledMs, returnedMs })
  try {
    if (roll < 0.4) {
      const found = await bucket.get(key, { timeoutMs })
      if (found === undefined) seen.delete(key)
      else seen.set(key, { value: found.value, etag: found.etag })
      note({ kind: 'read', value: found?.value ?? null })
    } else if (roll < 0.6) await sendChange({ kind: 'write', value }, () => bucket.put(key, value, { timeoutMs }), note)
    else if (roll < 0.7 || known === undefined)
      await sendChange({ kind: 'swap', expected: null, value }, () => bucket.create(key, value, { timeoutMs }), note)
    else {
      const options = { ifMatch: known.etag, timeoutMs }
      const swap = { kind: 'swap', expected: known.value } as const
      if (roll < 0.92) await sendChange({ ...swap, value }, () => bucket.put(key, value, options), note)
      else await sendChange({ ...swap, value: null }, () => bucket.delete(key, options), note)
    }
    tally.success(calledMs)
  } catch (error) {
    const code = error instanceof StoreError ? error.code : 'no StoreError'
    tally.failure(code, calledMs, `${new Date().toISOString()} ${code}: ${(error as Error).message}`)
  }
}

type Change = Omit<KeyOperation, 'calledMs' | 'returnedMs'>

/** Sends a change and records its outcome. @throws unless the change was applied or its condition did not hold */
async function sendChange(
  change: Change,
  send: () => Promise<unknown>,
  note: (operation: Change, returnedMs?: number) => void
): Promise<void> {
  try {
    await send()
    note(change)
  } catch (error) {
    const isRefused = error instanceof StoreError && error.outcome === 'refused'
    if (isRefused && (error.code === 'precondition_failed' || error.code === 'key_exists'))
      return note({ ...change, kind: 'refused' })
    if (!isRefused) note(change, Number.POSITIVE_INFINITY)
    throw error
  }
}
