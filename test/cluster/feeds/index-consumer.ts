import { renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from '../../../api/client/client.ts'

/*
 * A program: one consumer of the group `index`, which keeps a file for each key of the bucket `items`. It prints a line when it
 * is ready, for each change, and for each gap.
 */

const [folder = '', ...servers] = process.argv.slice(2)
const store = await connect({ servers, timeoutMs: 30_000 })
const feed = store.bucket<string>('items').changes({ group: 'index', onGap: ({ why }) => console.log(`gap ${why}`) })
await feed.ready()
console.log('ready')
for await (const { key, op, value } of feed) {
  const [file, draft] = [join(folder, 'index', String(key)), join(folder, `draft-${process.pid}`)]
  if (value === undefined) rmSync(file, { force: true })
  else {
    writeFileSync(draft, value)
    renameSync(draft, file)
  }
  console.log(op)
}
