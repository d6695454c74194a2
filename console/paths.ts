/** Paths that several parts of the page share, so that each path is polled only once. */
export const clusterPath = 'api/v1/cluster'
export const findingsPath = 'api/v1/findings'
export const planPath = 'api/v1/plan'
export const workPath = 'api/v1/work'
export const ringPath = 'api/v1/ring'
export const busiestPath = 'api/v1/busiest'

/** This request queries every host. */
export const busiestTimeoutMs = 10_000

/** Computing the effect of a plan queries an owner of every partition that moves. */
export const planTimeoutMs = 20_000

/** Path of the requests about one actor. @param rest a suffix such as `/watch` */
export function actorPath(host: string, actor: string, rest = ''): string {
  return `api/v1/actors/${encodeURIComponent(actor)}${rest}?host=${encodeURIComponent(host)}`
}

/** Path of a host's figures of the last seconds, which it measures on request. */
export function livePath(host: string): string {
  return `api/v1/history?live=true&host=${encodeURIComponent(host)}`
}

export const jobsPath = 'api/v1/jobs'
export const jobsTimeoutMs = 15_000
