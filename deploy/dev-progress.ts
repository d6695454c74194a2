import { logDirectory } from '../storage/table/table.ts'
import { bytesIn } from '../storage/table/table-map.ts'
import { askHost } from './machine/host-question.ts'

/** Pause between two updates. Even with the request to each host, there is one at least every two seconds. */
const everyMs = 1_200
/** In a pipe or a file, a line without news is printed only after this long. */
const repeatMs = 30_000
const answerMsMax = 300
/** Shorter logs are recovered too quickly to be worth a message. */
const longLogBytes = 8 * 1024 * 1024

/** What is known about a host before it answers. */
export interface StartingHost {
  readonly name: string
  readonly httpPort: number
  readonly data: string
}

/** A stream such as `process.stdout`. */
export type ProgressOutput = Pick<NodeJS.WriteStream, 'isTTY' | 'columns'> & { write(text: string): unknown }

export interface DevProgress {
  end(): void
}

/** Shows which host a starting local cluster waits for, why, and for how long. */
export function tellProgress(hosts: () => readonly StartingHost[], token: string, output: ProgressOutput): DevProgress {
  const startedMs = performance.now()
  let isOver = false
  let printed = { news: '', atMs: startedMs }
  let timer: NodeJS.Timeout
  const tell = async (): Promise<void> => {
    const states = await Promise.all(hosts().map(host => stateOf(host, token)))
    if (isOver) return
    const at = states.findIndex(state => state !== undefined)
    const what = at < 0 ? 'the hosts are finding each other' : `${hosts()[at]?.name} ${states[at]}`
    const ready = states.filter(state => state === undefined).length
    const [news, atMs] = [`${ready} of ${states.length} hosts ready: ${what}`, performance.now()]
    const line = `  ${Math.round((atMs - startedMs) / 1000)} s, ${news}`
    // On a terminal, the next text replaces this one.
    if (output.isTTY) output.write(`\u001b[K${line.slice(0, (output.columns ?? 80) - 1)}\r`)
    else if (news !== printed.news || atMs - printed.atMs >= repeatMs) {
      output.write(`${line}\n`)
      printed = { news, atMs }
    }
    timer = setTimeout(() => void tell(), everyMs)
  }
  timer = setTimeout(() => void tell(), everyMs)
  return {
    end() {
      if (isOver) return
      isOver = true
      clearTimeout(timer)
      if (output.isTTY) output.write('\u001b[K')
    }
  }
}

/** What the host is doing; undefined if it is ready. */
async function stateOf({ httpPort, data }: StartingHost, token: string): Promise<string | undefined> {
  try {
    const { status, json } = await askHost(httpPort, '/readyz', token, answerMsMax)
    const { missing } = json as { readonly missing?: readonly string[] }
    return status === 200 ? undefined : `is up, but ${missing?.[0] ?? 'not ready'}`
  } catch {
    // The host recovers the log of the last run before it accepts requests.
    const bytes = bytesIn([logDirectory(data)])
    return bytes < longLogBytes ? 'is starting' : `is reading its log, ${Math.ceil(bytes / 1024 / 1024)} MiB left`
  }
}
