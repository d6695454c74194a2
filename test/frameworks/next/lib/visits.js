import { openStore } from 'carillon'

let opening

/** Opens the store with the first request, so that `next build` does not open it. */
export async function visit() {
  opening ??= openStore({ data: process.env.DATA, allowExitOnIdle: true })
  const { value } = await (await opening).bucket('visits').update('all', (count = 0) => count + 1)
  return { count: value, edition: 'first' }
}
