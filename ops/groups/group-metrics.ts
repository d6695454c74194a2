import type { GroupStatus } from '../../actors/feed/group-protocol.ts'
import { MetricRegistry, type MetricSnapshot } from '../../runtime/metrics/metrics.ts'
import { prometheusText } from '../../runtime/metrics/prometheus.ts'

/** The labels of groups that the caller may not see. Alerts thus work for a user without grants. */
const others = Object.freeze({ bucket: '_others', group: '_others' })

/**
 * Prometheus text. Labels hold no keys, so groups that differ only in their prefix share a series.
 * @param groups undefined if they could not be measured
 */
export async function groupMetrics(
  groups: readonly GroupStatus[] | undefined,
  isKnown: (group: GroupStatus) => boolean
): Promise<string> {
  if (groups?.length === 0) return ''
  const metrics = new MetricRegistry()
  metrics.gauge('groups_measured', 'Whether the consumer groups could be measured: 1 or 0').set(Number(groups !== undefined))
  return prometheusText([metrics.snapshot(), ...(groups ?? []).map(group => snapshotOf(group, isKnown(group)))])
}

function snapshotOf({ bucket, group, members, behind, behindMs, startsOver }: GroupStatus, isKnown: boolean): MetricSnapshot[] {
  const labels = isKnown ? { bucket, group } : others
  const metrics = new MetricRegistry()
  metrics.gauge('group_consumers', 'Consumers of a group', labels).set(members)
  metrics.gauge('group_behind_changes', 'About how many writes a group has not confirmed', labels).set(behind)
  metrics
    .gauge('group_behind_seconds', 'Age of the oldest write that a group has not confirmed', labels, { over: 'max' })
    .set(behindMs / 1_000)
  metrics
    .gauge('group_starts_over', 'Whether a group has to get all keys again: 1 or 0', labels, { over: 'max' })
    .set(Number(startsOver))
  return metrics.snapshot()
}
