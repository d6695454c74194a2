import { setTimeout as wait } from 'node:timers/promises'
import { connect } from '../../../api/client/client.ts'

/* A program: a slow consumer of the group that has its bucket's name. It prints a line when it begins and finishes a change. */

const handlerMs = 200
const [name = '', ...servers] = process.argv.slice(2)
const store = await connect({ servers, timeoutMs: 30_000 })
for await (const { key, value } of store.bucket<number>(name).changes({ group: name })) {
  console.log(`begin ${String(key)}`)
  await wait(handlerMs)
  console.log(`finish ${String(key)} ${value}`)
}
