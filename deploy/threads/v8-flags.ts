import { setFlagsFromString } from 'node:v8'

const tunedFlags = [
  // Lets each heap double between two major garbage collections. Under a light load, V8 would collect after every 8 MB, however
  // long that takes. With thousands of connections, each collection delays requests for a tenth of a second.
  '--heap-growing-percent=100',
  // Few objects outlive a request, so waking other threads for a minor collection costs more than their help saves.
  '--no-parallel-scavenge',
  // V8 would soon allocate the pairs of a scan in the old generation, where they keep their records until a major collection.
  '--no-allocation-site-pretenuring',
  // New buffers of four times this many MB start a minor collection. In Node 24, a major one would always come first. The young
  // generations keep their sizes. Later versions lack this flag, and would print an error.
  ...(Number.parseInt(process.versions.v8, 10) === 13 ? ['--scavenger-max-new-space-capacity-mb=4'] : [])
]

function nameOf(flag: string): string {
  return flag.replaceAll('_', '-').replace(/^--(no-?)?|=.*/g, '')
}

/**
 * Call it only in a process that runs nothing but a host, and after the threads have started: once a flag has changed, Node
 * compiles its own modules again for each new thread.
 * @param nodeFlags flags that Node was started with; they take precedence
 */
export function tuneV8(nodeFlags: readonly string[]): void {
  const given = nodeFlags.map(nameOf)
  for (const flag of tunedFlags) if (!given.includes(nameOf(flag))) setFlagsFromString(flag)
}
