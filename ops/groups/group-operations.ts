import { failingListedMax } from '../../actors/feed/groups/group-protocol.ts'
import { bucketName } from '../buckets/bucket-operations.ts'
import { keyOfMembers } from '../keys/key-operations.ts'
import { nextCursor, pageOf } from '../list-page.ts'
import { operation } from '../operation.ts'
import { pageCursor, parameter } from '../parameter.ts'
import { json, schema } from '../schema.ts'

const { text, whole, flag, objects, orNull } = schema

const naming = {
  bucket: bucketName,
  group: parameter.requiredText(),
  prefix: parameter.text('The prefix that its consumers follow; default: none')
}
const named = { bucket: text(), group: text(), prefix: text() }
const shownKey = { key: text(), key_base64: text('Instead of key, if it is not text') }

export const groupOperations = {
  groups: operation({
    summary: 'The consumer groups that the caller may see, how far each is behind, and its failing keys',
    route: 'GET /api/v1/groups',
    tag: 'buckets',
    right: 'reader',
    effect: 'reads',
    parameters: { bucket: parameter.text('Only the groups of this bucket'), cursor: pageCursor },
    reply: json('The groups of this datacenter', {
      groups: objects({
        ...named,
        consumers: whole(),
        host: orNull(text('The host that serves the consumers')),
        behind: whole('Approximate number of changed keys that are not confirmed'),
        behind_ms: whole('Age of the oldest of these changes'),
        failing_count: whole('Keys whose change a consumer started to process but did not confirm'),
        failing: objects(
          { ...shownKey, attempts: whole('Attempts that have failed'), age_ms: whole('Time since the first of them') },
          `The ${failingListedMax} that have been failing the longest, if the caller may read them`
        ),
        starts_over: flag('Whether the group is reading all existing keys again'),
        position: text('All changes before it are confirmed')
      }),
      paused: text('Only if the groups are paused for lack of a quorum: why, and what to do'),
      cursor: nextCursor
    }),
    errors: [400, 503],
    async handle(admin, { bucket, cursor }, { sender }) {
      const { groups, ...pause } = await admin.groups.list(sender, bucket)
      const { rows, ...next } = pageOf(groups, cursor, each => `${each.bucket}\0${each.group}\0${each.prefix}`)
      return { groups: rows, ...pause, ...next }
    }
  }),
  'group-reset': operation({
    summary: 'Move a consumer group to another position',
    route: 'POST /api/v1/buckets/:bucket/groups/:group/reset',
    tag: 'buckets',
    right: 'group',
    effect: 'changes',
    parameters: {
      ...naming,
      to: parameter.requiredText('`now`, `first` for all existing keys, `gap` for a gap before them, or a position')
    },
    reply: json('The group', named),
    errors: [400, 404, 503],
    handle: (admin, { bucket, group, prefix = '', to }) => admin.groups.reset({ bucket, group, prefix }, to)
  }),
  'feeds-reset': operation({
    summary: 'Make all feeds and groups resynchronize, for example after a restore from disk snapshots',
    route: 'POST /api/v1/feeds/reset',
    tag: 'buckets',
    right: 'data',
    effect: 'changes',
    reply: json('All hosts have reset their lists of changes', { hosts: whole('Number of hosts') }),
    errors: [503],
    handle: admin => admin.groups.resetFeeds()
  }),
  'group-skip': operation({
    summary: 'Skip the failing change to one key in a consumer group',
    route: 'POST /api/v1/buckets/:bucket/groups/:group/skip',
    tag: 'buckets',
    right: 'group',
    effect: 'changes',
    parameters: { ...naming, key: parameter.text('The whole key'), key_base64: parameter.text('Instead of key: its bytes') },
    reply: json('The group and the key', { ...named, ...shownKey }),
    errors: [400, 404, 503],
    handle: (admin, { bucket, group, prefix = '', key, key_base64: encoded }) =>
      admin.groups.skip({ bucket, group, prefix }, keyOfMembers(key, encoded))
  }),
  'group-remove': operation({
    summary: 'Remove a consumer group that has no consumers',
    route: 'DELETE /api/v1/buckets/:bucket/groups/:group',
    tag: 'buckets',
    right: 'group',
    effect: 'changes',
    parameters: naming,
    reply: json('The group', named),
    errors: [400, 404, 503],
    handle: (admin, { bucket, group, prefix = '' }) => admin.groups.remove({ bucket, group, prefix })
  })
}
