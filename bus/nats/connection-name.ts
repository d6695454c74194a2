import { hostOf, type ThreadAddress } from '../bus.ts'
import { clientHost } from '../subjects/subject.ts'

/** Connection name for applications that do not set one. */
export const unnamedClient = 'carillon client'

/** Name of a connection, shown in the server's monitoring. */
export function connectionName(thread: ThreadAddress): string {
  return hostOf(thread) === clientHost ? unnamedClient : `carillon ${thread}`
}
