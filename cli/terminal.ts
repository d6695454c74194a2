import { WorkFailure } from '../ops/work-failure.ts'
import type { Clock } from '../runtime/time/clock.ts'
import type { Cluster, ClusterOptions } from './connection/cluster.ts'
import type { Screen } from './text/screen.ts'

/** The environment in which a command runs: the streams and signals of the process, or of a test. */
export interface Terminal {
  readonly input: AsyncIterable<Uint8Array>
  readonly output: TextSink
  readonly errors: TextSink
  /** For commands that show a changing picture. Undefined if the output or the input is not a terminal. */
  readonly screen?: Screen | undefined
  readonly clock: Clock
  /** Time since the process began. Undefined if the command has no process of its own. */
  readonly uptimeMs?: () => number
  /** Values of the environment, for flags that are not given. */
  readonly environment: ClientEnvironment
  /** Connects to a cluster. Rejects with a readable error if no host answers. */
  connect(options: ClusterOptions): Promise<Cluster>
  /** Calls `stop` at the first SIGINT or SIGTERM. @returns a function that removes the handler */
  onInterrupt(stop: () => void): () => void
}

export interface TextSink {
  /** Width of the screen. 0 means no screen: no colours, no progress bars, no truncated lines. */
  readonly columns: number
  readonly isColoured: boolean
  /** Aborts when a write finds that the reader has gone, as `head` does. Later writes are dropped. */
  readonly closed?: AbortSignal
  /** Resolves once the system has taken the chunk, so that the end of the process cannot cut it off. */
  write(chunk: string | Uint8Array): Promise<void>
  /** If the stream goes to an empty file, as after `> FILE`, lets only its owner read it. */
  makePrivate?(): void
}

export interface ClientEnvironment {
  readonly servers: string
  readonly token: string
  readonly cluster: string
  /** Paths of credential files. */
  readonly tokenFile?: string
  readonly tlsCa?: string
  readonly tlsCert?: string
  readonly tlsKey?: string
  readonly creds?: string
  readonly nkey?: string
  readonly inboxPrefix?: string
  /** Sources of the keys of an encrypted store, as for a host. */
  readonly storageKeys?: string
  readonly storageKeysFile?: string
  readonly storageKeysCommand?: string
}

/** Exit statuses. */
export const done = 0
export const failed = 1
export const usage = 2
/** The host has left its cluster or was removed, so a supervisor should not restart it. */
export const departed = 3
export type Status = typeof done | typeof failed | typeof usage | typeof departed

/** The command line is wrong: exit status 2. */
export class UsageError extends Error {
  constructor(text: string) {
    super(text)
    this.name = 'UsageError'
  }
}

/** The command failed for a reason that one sentence explains: exit status 1, unless a more specific one is given. */
export class CommandFailure extends WorkFailure {
  readonly status: Status
  constructor(text: string, status: Status = failed) {
    super(text)
    this.status = status
    this.name = 'CommandFailure'
  }
}

const colours = Object.freeze({ bold: 1, dim: 2, red: 31, green: 32, yellow: 33, cyan: 36 })
export type Colour = keyof typeof colours

/** `text` in a colour, if the sink shows colours. */
export function painted(sink: TextSink, colour: Colour, text: string): string {
  return sink.isColoured ? `\u001b[${colours[colour]}m${text}\u001b[0m` : text
}

const paintCodes = [0, ...Object.values(colours)].join('|')
/** What `painted` adds, or a control character other than a tab or the end of a line. */
const controls = new RegExp(`\u001b\\[(?:${paintCodes})m|(?![\\t\\n]|\\r\\n)\\p{Cc}`, 'gu')

/**
 * The last step before a terminal: escapes control characters, but not the colours of `painted`. JSON stays valid. Use
 * `printable` for keys and values as well, or they can choose a colour.
 */
export function forTerminal(chunk: string | Uint8Array): string {
  const text = typeof chunk === 'string' ? chunk : Buffer.from(chunk).toString('utf8')
  return text.replaceAll(controls, found =>
    found.length > 1 ? found : `\\u${found.charCodeAt(0).toString(16).padStart(4, '0')}`
  )
}
