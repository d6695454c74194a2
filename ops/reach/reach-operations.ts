import { limits } from '../../model/limits.ts'
import { operation } from '../operation.ts'
import { parameter } from '../parameter.ts'
import { json, schema } from '../schema.ts'

const { text, texts, choice, object, objects, orNull } = schema

function connected(description: string, ...states: readonly string[]) {
  return orNull(object({ state: choice(states), since: { ...orNull(text()), format: 'date-time' } }, description))
}

export const reachOperations = {
  reach: operation({
    summary: 'Which hosts cannot reach each other, over which kind of connection, and since when',
    notes: `\`links\` is null if two hosts rarely communicate. Above ${limits.reachWholeHostsMax} hosts, \`route\` and \`links\` are null if they work.`,
    route: 'GET /api/v1/reach',
    right: 'reader',
    effect: 'reads',
    parameters: { host: parameter.hostOrAll('List all connections of this host, including those that work') },
    reply: json('Connections', {
      hosts: texts('Hosts that answered'),
      silent: texts('Hosts that did not answer'),
      unreached: texts('Hosts that no other host can reach'),
      pairs: objects({
        from: text(),
        to: text(),
        probes: connected('By the probes that decide whether a host is up', 'directly', 'through_others', 'not'),
        route: connected('By a route between their nats-servers', 'open', 'missing'),
        links: connected('By direct links between their threads', 'open', 'failing')
      })
    }),
    errors: [404],
    handle: (admin, { host }) => admin.reach(host)
  })
}
