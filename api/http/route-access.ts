import type { Need } from '../../model/access/need.ts'

/** `open`: no credentials are needed. */
export type RouteNeed = Need | 'open'

/**
 * The access that each route requires. A route that is not listed here fails at startup. Routes with `keys` must get their keys
 * from `keyIn`, which checks them. HEAD needs the same as GET.
 */
export const routeNeeds: Readonly<Record<string, RouteNeed>> = Object.freeze({
  'GET /healthz': 'open',
  'GET /console': 'open',
  'GET /console/': 'open',
  'GET /console/:file': 'open',
  'GET /readyz': 'reader',
  'GET /metrics': 'reader',
  'GET /openapi.json': 'reader',
  'GET /docs': 'reader',
  'GET /docs/*': 'reader',

  'GET /api/v1/store/:key': 'keys',
  'POST /api/v1/store': 'keys',
  'PUT /api/v1/store': 'keys',
  'PUT /api/v1/store/:key': 'keys',
  'DELETE /api/v1/store': 'keys',
  'DELETE /api/v1/store/:key': 'keys',
  'GET /api/v1/buckets/:bucket/keys/:key': 'keys',
  'PUT /api/v1/buckets/:bucket/keys/:key': 'keys',
  'POST /api/v1/buckets/:bucket/keys/:key': 'keys',
  'DELETE /api/v1/buckets/:bucket/keys/:key': 'keys',
  'POST /api/v1/buckets/:bucket/batch': 'keys',
  'GET /api/v1/buckets/:bucket/keys': 'range',
  'GET /api/v1/buckets/:bucket/changes': 'range',

  'GET /api/v1/buckets': 'operator',
  'GET /api/v1/buckets/:bucket': 'bucket',
  'PUT /api/v1/buckets/:bucket': 'operator',
  'DELETE /api/v1/buckets/:bucket': 'operator',

  'GET /api/v1/cluster': 'reader',
  'GET /api/v1/ring': 'reader',
  'GET /api/v1/history': 'reader',
  'GET /api/v1/events': 'reader',
  'GET /api/v1/work': 'reader',
  'GET /api/v1/replication': 'reader',
  'GET /api/v1/repair': 'reader',
  'GET /api/v1/reach': 'reader',
  'GET /api/v1/plan': 'reader',
  'GET /api/v1/access': 'reader',
  'GET /api/v1/access/token': 'reader',

  // These show keys of every bucket, or details of the hosts.
  'GET /api/v1/actors': 'operator',
  'GET /api/v1/actors/:actor': 'operator',
  'GET /api/v1/actors/:actor/watch': 'operator',
  'GET /api/v1/slow': 'operator',
  'GET /api/v1/busiest': 'operator',
  'GET /api/v1/explain/:bucket/:key': 'operator',
  'GET /api/v1/replication/keys': 'operator',
  'GET /api/v1/log': 'operator',
  'GET /api/v1/log/levels': 'operator',
  'GET /api/v1/audit': 'operator',
  'GET /api/v1/audit/check': 'operator',
  'GET /api/v1/profile': 'operator',
  'GET /api/v1/profile/:id': 'operator',
  'GET /api/v1/recording': 'operator',
  'GET /api/v1/hosts/:host/leave': 'operator',
  'GET /api/v1/hosts/:host/removal': 'operator',

  'POST /api/v1/hosts/:host/leave': 'operator',
  'DELETE /api/v1/hosts/:host/leave': 'operator',
  'POST /api/v1/hosts/:host/removal': 'operator',
  'DELETE /api/v1/hosts/:host/removal': 'operator',
  'POST /api/v1/datacenters/:datacenter/removal': 'operator',
  'POST /api/v1/repair': 'operator',
  'POST /api/v1/plan': 'operator',
  'DELETE /api/v1/plan': 'operator',
  'POST /api/v1/plan/commit': 'operator',
  'POST /api/v1/plan/pause': 'operator',
  'POST /api/v1/plan/resume': 'operator',
  'POST /api/v1/plan/abort': 'operator',
  'POST /api/v1/plan/throttle': 'operator',
  'PUT /api/v1/log/levels': 'operator',
  'POST /api/v1/profile': 'operator',
  'POST /api/v1/actors/:actor/watch': 'operator',
  'POST /api/v1/actors/:actor/restart': 'operator',
  'POST /api/v1/actors/:actor/suspension': 'operator',
  'DELETE /api/v1/actors/:actor/suspension': 'operator',

  // A recording contains keys and values.
  'POST /api/v1/recording': 'data',
  'DELETE /api/v1/recording': 'data',
  'GET /api/v1/recording/:id': 'data',

  'GET /api/v1/users': 'admin',
  'POST /api/v1/users': 'admin',
  'PUT /api/v1/users/:user': 'admin',
  'DELETE /api/v1/users/:user': 'admin',
  'POST /api/v1/users/:user/token': 'admin',
  'POST /api/v1/users/:user/grants': 'admin',
  'DELETE /api/v1/users/:user/grants': 'admin'
})
