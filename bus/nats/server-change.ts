import type { NatsLink } from './nats-link.ts'
import { propagation } from './server-waits.ts'

/** Attempts to reach a server that is not about to end, since servers are chosen at random. */
const attemptsMax = 12

/**
 * Connects to a server that is not about to end, and subscribes there. Never rejects: if it fails, the caller stays where it is.
 * @param isGoing whether a server is about to end, given its name, which is also its host's name
 * @returns undefined if no server answers, or all attempts hit servers that are about to end
 */
export async function connectToOther(
  open: () => Promise<NatsLink>,
  isGoing: (server: string) => boolean,
  listen: (link: NatsLink) => void
): Promise<NatsLink | undefined> {
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const link = await open().catch(() => undefined)
    if (link === undefined) return undefined
    if (!isGoing(link.server)) {
      listen(link)
      if ((await known(link)) !== undefined) return link
    }
    await link.close(0).catch(() => {})
  }
  return undefined
}

/** Waits until every server knows the subscriptions of that connection. @returns undefined if it was lost meanwhile */
export async function known(link: NatsLink): Promise<NatsLink | undefined> {
  await link.flush().catch(() => {})
  await propagation()
  return link.connected ? link : undefined
}
