import { applies } from './setting-change.ts'
import { Type } from './setting-types.ts'
import { limits } from '../../model/limits.ts'

/** Settings of the autoscaler, in the form of `configuration-schema.ts`. */
export const autoscaleSettings = {
  autoscale: Type.Unsafe<'off' | 'event' | 'local' | 'kubernetes'>({
    key: 'autoscale.by',
    type: 'string',
    enum: ['off', 'event', 'local', 'kubernetes'],
    default: 'off',
    onChange: applies(),
    description:
      'How hosts are started and stopped as traffic changes. `event` publishes the desired number of hosts on `<cluster>.event.autoscaler`, `local` uses `carillon dev`, and `kubernetes` scales a StatefulSet. Set the same value on every host.'
  }),
  autoscaleHostsMin: Type.Integer({
    key: 'autoscale.hostsMin',
    default: 3,
    minimum: 1,
    maximum: limits.hostsMax,
    onChange: applies(),
    description:
      'Minimum number of hosts that the autoscaler keeps. It also never keeps fewer hosts than any bucket has replicas.'
  }),
  autoscaleHostsMax: Type.Integer({
    key: 'autoscale.hostsMax',
    default: 9,
    minimum: 1,
    maximum: limits.hostsMax,
    onChange: applies(),
    description: 'Maximum number of hosts that the autoscaler requests.'
  }),
  autoscaleRemoves: Type.Unsafe<'highest' | 'any'>({
    key: 'autoscale.removes',
    type: 'string',
    enum: ['highest', 'any'],
    default: 'highest',
    onChange: applies(),
    description:
      'Which host the autoscaler removes. With `highest`, it is always the host with the highest number. With `any`, it is the host whose removal best suits the zones and teams. Only `autoscale.by: event` supports `any`, and your program must then stop the host named in the event.'
  }),
  autoscaleUtilization: Type.Number({
    key: 'autoscale.utilization',
    default: 0.6,
    minimum: 0,
    maximum: 1,
    onChange: applies(),
    description:
      'Target load of a host as a fraction of its capacity, averaged over all hosts. A higher value leaves less headroom for spikes; a lower value uses more hosts. 0 disables this target. If you set `autoscale.cpu`, even to 0, the default is 0.'
  }),
  autoscaleCpu: Type.Number({
    key: 'autoscale.cpu',
    default: 0,
    minimum: 0,
    maximum: 1,
    onChange: applies(),
    description:
      'Target CPU use of a host as a fraction of its cores, averaged over all hosts. Even a lightly loaded host uses much of its CPU, so the cluster seldom shrinks with this target. 0 disables this target.'
  }),
  autoscaleRequests: Type.Integer({
    key: 'autoscale.requestsPerSecond',
    default: 0,
    minimum: 0,
    maximum: limits.requestsPerSecondMax,
    onChange: applies(),
    description: 'Target requests per second for each host, averaged over all hosts. 0 disables this target.'
  }),
  autoscaleP99Ms: Type.Integer({
    key: 'autoscale.p99Ms',
    default: 0,
    minimum: 0,
    maximum: limits.requestTimeoutMsMax,
    onChange: applies(),
    description: 'Target 99th-percentile latency on the slowest host, in milliseconds. 0 disables this target.'
  }),
  autoscaleDisk: Type.Number({
    key: 'autoscale.disk',
    default: 0.7,
    minimum: 0,
    maximum: 1,
    onChange: applies(),
    description: 'Target disk use of the fullest host, as a fraction of its disk. 0 disables this target.'
  }),
  autoscalePeriodMs: Type.Integer({
    key: 'autoscale.periodMs',
    default: 5_000,
    minimum: 500,
    maximum: 600_000,
    onChange: applies(),
    description:
      'Interval between the autoscaler’s checks, in milliseconds. It adds hosts after 3 consecutive checks that call for more, and removes a host after 12 that call for fewer.'
  }),
  autoscaleCooldownMs: Type.Integer({
    key: 'autoscale.cooldownMs',
    default: 120_000,
    minimum: 0,
    maximum: 86_400_000,
    onChange: applies(),
    description: 'Time that the autoscaler waits after hosts have been added or removed, in milliseconds.'
  }),
  autoscaleStatefulSet: Type.String({
    key: 'autoscale.statefulSet',
    default: 'carillon',
    pattern: '^[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?$',
    allowed: 'the name of a StatefulSet: 1 to 253 characters from a-z 0-9 - .',
    onChange: applies(),
    description: 'Name of the hosts’ StatefulSet in this pod’s namespace. Used only with `autoscale.by: kubernetes`.'
  })
} as const
