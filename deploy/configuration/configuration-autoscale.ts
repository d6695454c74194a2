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
      'What starts and stops hosts as traffic changes. `event` publishes the wanted number on `<cluster>.event.autoscaler`, `local` asks `carillon dev`, `kubernetes` scales a StatefulSet. Set the same value on every host.'
  }),
  autoscaleHostsMin: Type.Integer({
    key: 'autoscale.hostsMin',
    default: 3,
    minimum: 1,
    maximum: limits.hostsMax,
    onChange: applies(),
    description: 'Minimum number of hosts that the autoscaler keeps. It never goes below the replicas of any bucket.'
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
      'Which host may leave. `highest`: only the one with the highest number. `any`: the one that suits the zones and teams best. Only `autoscale.by: event` supports `any`, and your program must then stop the host that the event names.'
  }),
  autoscaleUtilization: Type.Number({
    key: 'autoscale.utilization',
    default: 0.6,
    minimum: 0,
    maximum: 1,
    onChange: applies(),
    description:
      'Target load of a host as a share of what it could serve, averaged over all hosts. Higher: less room for spikes. Lower: more hosts. 0: no target. If you set `autoscale.cpu`, even to 0, the default is 0.'
  }),
  autoscaleCpu: Type.Number({
    key: 'autoscale.cpu',
    default: 0,
    minimum: 0,
    maximum: 1,
    onChange: applies(),
    description:
      'Target CPU use of a host as a share of its cores, averaged over all hosts. Even a lightly loaded host uses much of its CPU, so with this target the cluster seldom shrinks. 0: no target.'
  }),
  autoscaleRequests: Type.Integer({
    key: 'autoscale.requestsPerSecond',
    default: 0,
    minimum: 0,
    maximum: limits.requestsPerSecondMax,
    onChange: applies(),
    description: 'Target requests per second of a host, averaged over all hosts. 0: no target.'
  }),
  autoscaleP99Ms: Type.Integer({
    key: 'autoscale.p99Ms',
    default: 0,
    minimum: 0,
    maximum: limits.requestTimeoutMsMax,
    onChange: applies(),
    description: 'Target 99th-percentile latency on the slowest host, in milliseconds. 0: no target.'
  }),
  autoscaleDisk: Type.Number({
    key: 'autoscale.disk',
    default: 0.7,
    minimum: 0,
    maximum: 1,
    onChange: applies(),
    description: 'Target disk use of the fullest host, as a share of its disk. 0: no target.'
  }),
  autoscalePeriodMs: Type.Integer({
    key: 'autoscale.periodMs',
    default: 5_000,
    minimum: 500,
    maximum: 600_000,
    onChange: applies(),
    description:
      'Milliseconds between two checks by the autoscaler. It adds hosts after 3 checks in a row that call for more, and removes one after 12.'
  }),
  autoscaleCooldownMs: Type.Integer({
    key: 'autoscale.cooldownMs',
    default: 120_000,
    minimum: 0,
    maximum: 86_400_000,
    onChange: applies(),
    description: 'Milliseconds that the autoscaler waits after a change of the hosts.'
  }),
  autoscaleStatefulSet: Type.String({
    key: 'autoscale.statefulSet',
    default: 'carillon',
    pattern: '^[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?$',
    allowed: 'the name of a StatefulSet: 1 to 253 of a-z 0-9 - .',
    onChange: applies(),
    description: 'With `kubernetes`: the StatefulSet of the hosts, in the namespace of this pod.'
  })
} as const
