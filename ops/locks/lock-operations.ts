import { operation } from '../operation.ts'
import { parameter } from '../parameter.ts'
import { json, schema } from '../schema.ts'

const { text, whole, flag, objects, orNull } = schema

export const locksListedDefault = 100
/** Each lock is read by a vote of its owners, and the reply has to fit into one message. */
export const locksListedMax = 500

export const lockOperations = {
  locks: operation({
    summary: 'The held locks that the caller may see',
    route: 'GET /api/v1/locks',
    right: 'reader',
    effect: 'reads',
    parameters: {
      prefix: parameter.text('Only locks whose names begin with this'),
      limit: parameter.whole(1, locksListedMax, locksListedDefault),
      cursor: parameter.text('The cursor of the last reply, for the next page')
    },
    reply: json('Locks, in the order of their names', {
      locks: objects({
        name: text(),
        holder: orNull(text('The beginning of its value; null without a grant for the lock')),
        expires_in_ms: whole('Time left unless it is renewed'),
        fence: whole('The fence given in its renewals, or else the fence of its latest write'),
        age_ms: whole('Time since that fence was issued')
      }),
      more: flag('Whether the list was truncated'),
      cursor: text('Where the next page begins; only present if the list was truncated')
    }),
    errors: [400, 503],
    handle: (admin, { prefix = '', limit, cursor }, { sender }) => admin.locks(sender, prefix, limit, cursor)
  })
}
