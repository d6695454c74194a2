import { read } from './checkout.ts'

/** The test values of docs/nats.md for the way from a key to its thread. */
export const keyExamples = [...read('docs/nats.md').matchAll(/^\| `(.+)` \| `(.+)` \| (\d+) \| (\d+) \| `(data-\d)` \|$/gm)].map(
  ([, bucket = '', key = '', position, partition, thread]) => ({
    bucket,
    key,
    position: Number(position),
    partition: Number(partition),
    thread
  })
)
