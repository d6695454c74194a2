import { setFlagsFromString } from 'node:v8'

const flag = '--heap-growing-percent'

/**
 * Lets each heap of this process double between two major garbage collections. Under a light load, V8 would collect after every
 * 8 MB, however long that takes. With thousands of connections, each collection delays requests for a tenth of a second.
 *
 * Call it only in a process that runs nothing but a host, and after the threads have started: once a flag has changed, Node
 * compiles its own modules again for each new thread.
 * @param nodeFlags flags that Node was started with; they take precedence
 */
export function letHeapsDouble(nodeFlags: readonly string[]): void {
  if (!nodeFlags.some(given => given.replaceAll('_', '-').startsWith(flag))) setFlagsFromString(`${flag}=100`)
}
