import { createServer, type Server } from 'node:net'
import { portsAt } from '../../deploy/host-process.ts'
import { WorkFailure } from '../../ops/work-failure.ts'

const attemptsMax = 200
/** Ports stay below those that Linux uses for outgoing connections, which could take a host's port while it restarts. */
const firstPort = 10_000
const portSpan = 20_000
/** Offsets of the ports that hosts get, numbered from 1. */
const offsets = Object.values(portsAt(0, 0))
/** Base ports are this far apart, so two clusters of up to nine hosts share either all ports at an offset or none. */
const step = 10

/**
 * Finds a base port for which all ports of a cluster are free. They stay reserved until this process exits, even while no host is
 * listening. To reserve them, the process listens on the first port at each offset, which hosts do not use.
 * @throws {WorkFailure} no such base port was found
 */
export async function claimBasePort(hosts: number): Promise<number> {
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const base = firstPort + step * Math.floor((Math.random() * portSpan) / step)
    const claims = await Promise.all(offsets.map(offset => listenAt(base + offset)))
    const wanted = offsets.flatMap(offset => Array.from({ length: hosts }, (_, index) => base + offset + index + 1))
    if (!claims.includes(undefined) && (await Promise.all(wanted.map(isFree))).every(Boolean)) return base
    for (const claim of claims) claim?.close()
  }
  throw new WorkFailure(
    `found no ${hosts * offsets.length} free ports for a cluster in ${attemptsMax} attempts: measure a running cluster with --servers`
  )
}

/** @returns undefined if the port is taken */
function listenAt(port: number): Promise<Server | undefined> {
  return new Promise(resolve => {
    const server = createServer().unref()
    server.once('error', () => resolve(undefined))
    server.listen(port, '127.0.0.1', () => resolve(server))
  })
}

async function isFree(port: number): Promise<boolean> {
  const server = await listenAt(port)
  if (server === undefined) return false
  await new Promise(resolve => server.close(resolve))
  return true
}
