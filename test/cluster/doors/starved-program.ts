// A program that uses up its file descriptors twice, and prints what its store did. Arguments: a directory, and 'shared' or 'alone'.
import { closeSync, openSync } from 'node:fs'
import { devNull } from 'node:os'
import { until } from '../../../bench/targets/waiting.ts'
import { openStore } from '../../../index.ts'

const options = { data: process.argv[2]!, shared: process.argv[3] === 'shared', timeoutMs: 20_000 }
const outcomes: Record<string, unknown> = {}

/** Also takes the descriptors that the store closes meanwhile. */
async function starved<T>(work: () => Promise<T>): Promise<T> {
  const held: number[] = []
  const takeAll = (): void => {
    try {
      for (;;) held.push(openSync(devNull, 'r'))
    } catch {
      // None is left.
    }
  }
  takeAll()
  const timer = setInterval(takeAll, 1)
  try {
    return await work()
  } finally {
    clearInterval(timer)
    for (const fd of held) closeSync(fd)
  }
}

function outcomeOf(call: Promise<unknown>): Promise<string> {
  return call.then(
    () => 'done',
    ({ code, message }: NodeJS.ErrnoException) => (message.includes('too few free file descriptors') ? code! : message)
  )
}

outcomes['open'] = await starved(() => outcomeOf(openStore(options)))
const store = await openStore(options)
const notes = store.bucket('notes')
const written: string[] = []
const write = (key = `k${written.length}`) => outcomeOf(notes.set(key, key, { timeoutMs: 2_000 }).then(() => written.push(key)))
await until('the first write', async () => (await write()) === 'done', 20_000)
for (const round of ['first', 'second']) {
  const configure = () => outcomeOf(store.bucket(round).configure({ type: 'counter' }))
  const during = await starved(async () => {
    let last = ''
    // Writes go on until the log needs another segment.
    await until('a write is refused', async () => (last = await write()) === 'storage_failed', 40_000).catch(() => {})
    return [last, await outcomeOf(notes.has('k0')), await configure()]
  })
  await until('writes resume', async () => (await write()) === 'done', 20_000)
  outcomes[round] = [...during, await configure()]
}
outcomes['close'] = await starved(() => outcomeOf(store.close()))
outcomes['reopen'] = await starved(() => outcomeOf(openStore(options)))
const again = await openStore(options)
const found = await Promise.all(written.map(key => again.bucket('notes').has(key)))
outcomes['lost'] = written.filter((_, at) => !found[at])
await again.close()
console.log(JSON.stringify(outcomes))
