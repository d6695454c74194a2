import { historyFigures } from '../../model/history/host-totals.ts'
import { limits } from '../../model/limits.ts'
import { bucketAndKeyInPath, jsonReply, problem } from '../../api/http/schema-parts.ts'

const cluster = ['cluster']
const health = ['health']
const text = { type: 'string' }
const whole = { type: 'integer' }
const numbers = { type: 'array', items: { type: 'number' } }
const figure = { type: 'array', items: { type: ['number', 'null'] } }

const host = { type: 'object', properties: { host: { type: 'string', description: 'Name of the host' } }, required: ['host'] }
const standing = { host: text, stands: text, waits_for: { type: 'array', items: text } }

function changeOf(begin: string, giveUp: string, tell: string) {
  const one = (summary: string, status: 200 | 202, name: string) => ({
    tags: cluster,
    summary,
    params: host,
    response: { [status]: jsonReply(name, standing), 400: problem, 404: problem }
  })
  return { begin: one(begin, 202, 'Started'), giveUp: one(giveUp, 200, 'Cancelled'), tell: one(tell, 200, 'Current state') }
}

const slowMembers = {
  requests: {
    type: 'array',
    items: {
      type: 'object',
      properties: {
        id: text,
        at: { type: 'string', description: 'When the client sent it' },
        operation: { type: 'string', enum: ['get', 'put', 'delete'] },
        bucket: text,
        key: { type: 'string', description: 'Missing if the key is not text' },
        key_base64: { type: 'string', description: 'Only if the key is not text' },
        ms: { type: 'number', description: 'Until the reply' },
        code: { type: ['string', 'null'], description: 'Code of the error; null if the request succeeded' },
        detail: text,
        host: { type: 'string', description: 'Host of the coordinator' },
        door: { type: 'string', enum: ['http', 'nats', 'client', 'host'] },
        door_host: { type: ['string', 'null'] },
        spans: {
          type: 'array',
          description: 'Steps of the request, in the order in which they began',
          items: {
            type: 'object',
            properties: {
              step: { type: 'string', enum: ['door', 'queue', 'turn', 'read', 'write', 'flush', 'datacenter'] },
              host: { type: 'string', description: 'A host, the other datacenter, or client' },
              role: { type: ['string', 'null'], enum: ['primary', 'fallback', 'joining', null] },
              start_ms: { type: 'number', description: 'Since the client sent the request' },
              ms: { type: ['number', 'null'], description: 'null if the step had not ended' },
              hedge: { type: 'boolean', description: 'Whether the replica was asked because others were slow' },
              trouble: { type: 'string', description: 'Why the step failed; empty if it did not' }
            }
          }
        }
      }
    }
  },
  hosts: {
    type: 'array',
    items: {
      type: 'object',
      properties: {
        host: text,
        reached: { type: 'boolean', description: 'Whether it answered' },
        slow_request_ms: { type: ['number', 'null'], description: 'Its setting slowRequestMs' }
      }
    }
  }
}

/** For the OpenAPI document. */
export const describeCluster = {
  leave: changeOf(
    'Make a host leave: others take over its data, then its process ends',
    'Cancel the departure; possible until the host has given up its place on the ring',
    'Progress of the departure, and what it waits for'
  ),
  removal: changeOf(
    'Remove a host that is down for good: others take its place, and it must not come back',
    'Cancel the removal; possible until the ring has changed',
    'Progress of the removal, and what it waits for'
  ),
  datacenterRemoval: {
    tags: cluster,
    summary: 'Remove a datacenter whose hosts are all down for good; they must not come back',
    params: {
      type: 'object',
      properties: { datacenter: { type: 'string', description: 'Name of the datacenter' } },
      required: ['datacenter']
    },
    response: {
      200: jsonReply('Removed', { datacenter: text, removed: { type: 'array', items: text } }),
      400: problem,
      404: problem
    }
  },
  healthz: {
    tags: health,
    summary:
      'Whether the host is alive. With the parameter ready: whether it can serve requests, regardless of other hosts. Needs no credentials',
    querystring: { type: 'object', properties: { ready: text } },
    response: { 200: jsonReply('Alive, or ready', { status: text }), 503: jsonReply('Not ready', { status: text }) }
  },
  readyz: {
    tags: health,
    summary: 'Whether this host is a member of the ring, answers requests and reaches a quorum of every partition',
    response: {
      200: jsonReply('Ready', { status: text }),
      503: jsonReply('Not ready', { status: text, missing: { type: 'array', items: text } })
    }
  },
  metrics: {
    tags: health,
    summary: 'Prometheus metrics of this host',
    response: { 200: { description: 'Metrics', content: { 'text/plain': { schema: text } } } }
  },
  cluster: {
    tags: cluster,
    summary: 'The hosts of the cluster',
    response: {
      200: jsonReply('Cluster', {
        cluster: text,
        epoch: text,
        datacenters: { type: 'array', items: text },
        wire: { type: ['integer', 'null'], description: 'Version of the wire protocol that all hosts support' },
        hosts: { type: 'array', items: { type: 'object' } },
        plan: {},
        health: {
          type: 'object',
          description: 'True if and only if there are no reasons',
          properties: {
            healthy: { type: 'boolean' },
            reasons: {
              type: 'array',
              items: {
                type: 'object',
                properties: { code: text, host: { type: ['string', 'null'] }, detail: text }
              }
            }
          }
        }
      })
    }
  },
  ring: {
    tags: cluster,
    summary: 'The hosts that own each partition',
    response: {
      200: jsonReply('Ring', {
        epoch: text,
        partitions: whole,
        replicas: whole,
        owners: { type: 'array', items: { type: 'array', items: text } }
      })
    }
  },
  actors: {
    tags: cluster,
    summary: "A host's supervision tree",
    querystring: { type: 'object', properties: { host: { type: 'string', description: 'Default: this host' } } },
    response: { 200: jsonReply('Tree', { host: text, tree: { type: 'object' } }), 404: problem }
  },
  history: {
    tags: cluster,
    summary: 'Figures of a host in the last hour, one for each interval of 10 seconds, oldest first',
    querystring: {
      type: 'object',
      properties: {
        host: { type: 'string', description: 'Default: this host' },
        samples: { type: 'string', description: `Only the latest intervals, 1 to ${limits.historySamplesMax}` },
        live: { type: 'string', description: 'true: only the latest 2 to 12 seconds, as one interval' }
      }
    },
    response: {
      200: jsonReply('History', {
        host: text,
        interval_seconds: { type: 'number' },
        times: { ...numbers, description: 'End of each interval, in seconds since 1970' },
        seconds: { ...numbers, description: 'Length of each interval; longer if the host was frozen' },
        figures: {
          type: 'object',
          description: 'One array for each figure; null: there was no request to measure',
          properties: Object.fromEntries(historyFigures.map(name => [name, figure]))
        },
        disk_full_seconds: {
          type: ['number', 'null'],
          description: 'Time until the disk is full at the rate of the last hour; null: it does not fill'
        },
        disk_refuses_writes: { type: 'boolean', description: 'true: above its high-water mark; otherwise not set' }
      }),
      400: problem,
      404: problem,
      504: problem
    }
  },
  slow: {
    tags: cluster,
    summary: 'Requests that took long or failed, with what each replica did',
    querystring: {
      type: 'object',
      properties: {
        host: { type: 'string', description: 'Only requests that this host coordinated. Default: all hosts' },
        order: { type: 'string', description: 'latest or slowest. Default: latest' },
        limit: { type: 'string', description: `Most requests, 1 to ${limits.slowRequestsListedMax}. Default: 20` },
        id: { type: 'string', description: 'Only the request with this id' }
      }
    },
    response: { 200: jsonReply('Slow requests', slowMembers), 400: problem, 404: problem }
  },
  work: {
    tags: cluster,
    summary: 'The repair work of every host: running, waiting and completed',
    response: { 200: jsonReply('Work', { hosts: { type: 'array', items: { type: 'object' } } }) }
  },
  replication: {
    tags: cluster,
    summary: 'Writes that each datacenter still owes the others: the number of keys, and the age of the oldest',
    response: {
      200: jsonReply('Replication', {
        pairs: { type: 'array', items: { type: 'object' } },
        hosts: { type: 'array', items: { type: 'object' } }
      })
    }
  },
  replicationKeys: {
    tags: cluster,
    summary: 'Keys whose latest write a datacenter lacks, one page at a time',
    querystring: {
      type: 'object',
      properties: { to: text, cursor: text, limit: { type: 'string', description: 'Keys per page; default 100' } }
    },
    response: { 200: jsonReply('Page', { keys: { type: 'array', items: { type: 'object' } }, cursor: {} }), 400: problem }
  },
  repair: {
    tags: cluster,
    summary: 'Compare all replicas, repair what differs and deliver hints now; replies with the state at the start',
    response: { 202: jsonReply('Started', { hosts: { type: 'array', items: { type: 'object' } } }) }
  },
  repairProgress: {
    tags: cluster,
    summary: 'Progress of the repair: a piece of work is complete when its number of runs has increased',
    response: { 200: jsonReply('Work', { hosts: { type: 'array', items: { type: 'object' } } }) }
  },
  explain: {
    tags: cluster,
    summary: 'What each replica holds for a key',
    params: bucketAndKeyInPath,
    querystring: { type: 'object', properties: { encoding: { type: 'string', enum: ['utf8', 'base64url'] } } },
    response: {
      200: jsonReply('Replicas', {
        bucket: text,
        key: text,
        partition: whole,
        preference: { type: 'array' },
        hints: { type: 'array' },
        agree: { type: 'boolean' },
        tombstone_waits: { type: ['string', 'null'] }
      }),
      400: problem
    }
  },
  events: {
    tags: cluster,
    summary: 'Changes of the cluster as server-sent events',
    response: { 200: { description: 'Events', content: { 'text/event-stream': { schema: text } } } }
  }
}
