import type { FailingKey, GroupStatus } from '../../actors/feed/groups/group-protocol.ts'
import { keyLine } from '../../api/key-text.ts'
import { MetricRegistry, type MetricSnapshot } from '../../runtime/metrics/metrics.ts'
import { prometheusText } from '../../runtime/metrics/prometheus.ts'

/** The labels of groups that the caller may not see. Alerts thus work for a user without grants. */
const others = Object.freeze({ bucket: '_others', group: '_others' })
/** Most characters of a key in a label. */
const keyCharactersMax = 100

/**
 * Prometheus text. Groups that differ only in their prefix share a series. Only the oldest failing key of a group is named.
 * @param groups undefined if they could not be measured
 */
export async function groupMetrics(
  groups: readonly GroupStatus[] | undefined,
  isKnown: (group: GroupStatus) => boolean,
  mayRead: (group: GroupStatus, key: FailingKey) => boolean
): Promise<string> {
  if (groups?.length === 0) return ''
  const metrics = new MetricRegistry()
  metrics.gauge('groups_measured', 'Whether the consumer groups could be measured: 1 or 0').set(Number(groups !== undefined))
  const snapshots = (groups ?? []).map(group => snapshotOf(group, isKnown(group), key => mayRead(group, key)))
  return prometheusText([metrics.snapshot(), ...snapshots])
}

function snapshotOf(status: GroupStatus, isKnown: boolean, mayRead: (key: FailingKey) => boolean): MetricSnapshot[] {
  const { bucket, group, members, behind, behindMs, startsOver, failing, failingCount } = status
  const labels = isKnown ? { bucket, group } : others
  const metrics = new MetricRegistry()
  metrics.gauge('group_consumers', 'Consumers of a group', labels).set(members)
  metrics.gauge('group_behind_changes', 'Approximate number of changed keys that a group has not confirmed', labels).set(behind)
  metrics
    .gauge('group_behind_seconds', 'Age of the oldest change that a group has not confirmed', labels, { over: 'max' })
    .set(behindMs / 1_000)
  metrics
    .gauge('group_starts_over', 'Whether a group has to read all keys again: 1 or 0', labels, { over: 'max' })
    .set(Number(startsOver))
  metrics.gauge('group_failing_keys', 'Keys whose change a group keeps failing to process', labels).set(failingCount)
  const [oldest] = failing
  if (oldest !== undefined) {
    const named = isKnown && mayRead(oldest) ? { key: labelOf(oldest), ...labels } : labels
    metrics
      .gauge('group_failing_seconds', 'How long the oldest failing key of a group has been failing', named, { over: 'max' })
      .set(oldest.ageMs / 1_000)
  }
  return metrics.snapshot()
}

/** The key in the form that commands accept. A long one is cut, and ends with an ellipsis. */
function labelOf({ key }: FailingKey): string {
  const characters = Array.from(keyLine(Buffer.from(key, 'latin1')))
  return characters.length > keyCharactersMax ? `${characters.slice(0, keyCharactersMax - 1).join('')}…` : characters.join('')
}
