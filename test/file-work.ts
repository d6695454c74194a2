import { setImmediate as nextTurn, setTimeout as wait } from 'node:timers/promises'

/** Most operations end within this many turns of the event loop. After that, polling would only take the CPU from them. */
const eagerTurnsMax = 50

const isFileWork = (resource: string): boolean => resource.startsWith('FSReq') || resource.endsWith('CloseReq')

/**
 * Lets promises continue until no operation on a file is in flight, which includes the loading of modules. Await it before each
 * step of a virtual clock, so that a slow disk takes no virtual time. Node does not list asynchronous zlib and crypto work.
 */
export async function fileWorkDone(): Promise<void> {
  let turns = 0
  do await (turns++ < eagerTurnsMax ? nextTurn() : wait(1))
  while (process.getActiveResourcesInfo().some(isFileWork))
}
