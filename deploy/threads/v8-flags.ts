import { setFlagsFromString } from 'node:v8'

const tunedFlags = {
  // Lets each heap double between two major garbage collections. Under a light load, V8 would collect after every 8 MB, however
  // long that takes. With thousands of connections, each collection delays requests for a tenth of a second.
  '--heap-growing-percent': 100,
  // V8's own limit is 920. Compiling is then quick, so a host that has just started reaches its speed in seconds.
  '--max-inlined-bytecode-size-cumulative': 200
}

/**
 * Call it only in a process that runs nothing but a host, and after the threads have started: once a flag has changed, Node
 * compiles its own modules again for each new thread.
 * @param nodeFlags flags that Node was started with; they take precedence
 */
export function tuneV8(nodeFlags: readonly string[]): void {
  for (const [flag, value] of Object.entries(tunedFlags))
    if (!nodeFlags.some(given => given.replaceAll('_', '-').startsWith(flag))) setFlagsFromString(`${flag}=${value}`)
}
