import { limits } from '../../model/limits.ts'
import { pieceShown } from '../file-pieces.ts'
import { operation, route } from '../operation.ts'
import { describedAs, parameter } from '../parameter.ts'
import { json, schema } from '../schema.ts'

const { any, text, texts, whole, number, flag, choice, object, objects, orNull } = schema

const megabyte = 1024 * 1024
export const watchDefaults = Object.freeze({ seconds: 10, messages: 100 })
/** Default length of a suspension. */
export const suspensionSeconds = 10
export const recordingDefaults = Object.freeze({ seconds: 60, megabytes: limits.recordingBytesDefault / megabyte })

const host = parameter.host()
const actor = parameter.requiredText('NAME as in the tree, or THREAD.NAME if several threads have an actor of that name')
const named = { host: text(), actor: text('THREAD.NAME') }

const watched = json('The messages observed by the watch', {
  ...named,
  state: choice(['running', 'done']),
  left_ms: whole(),
  handled: whole('Messages since the watch began'),
  messages: objects(
    {
      number: whole(),
      at_ms: number(),
      kind: text(),
      from: orNull(text('Sender; null if it is unknown, as for the actor’s own timers')),
      bytes: whole('Approximate size'),
      waited_ms: orNull(number('Time in the mailbox')),
      took_ms: number(),
      crashed: flag()
    },
    'The first messages, without their contents'
  ),
  kinds: objects(
    { kind: text(), messages: whole(), bytes: whole(), took_ms: number(), slowest_ms: number() },
    'All messages by kind; sorted by total time, longest first'
  )
})

const changed = json('The actor after the change', {
  ...named,
  state: text(),
  restarted: texts('Actors that were restarted'),
  suspended_ms: whole('Time until the suspension ends')
})

const recording = json('The recording', {
  host: text(),
  id: text(),
  state: choice(['running', 'done']),
  left_ms: whole(),
  bytes: whole('Recorded so far'),
  actors: texts('THREAD.NAME of each recorded actor'),
  ended: text('Why the recording ended'),
  file_bytes: whole()
})

export const actorOperations = {
  actors: operation({
    summary: "A host's supervision tree",
    notes: 'A thread lists the last 16 crashes of its actors as `actor_crashes`, each with the supervisor that restarted it.',
    route: 'GET /api/v1/actors',
    right: 'operator',
    effect: 'reads',
    parameters: { host },
    reply: json('Tree', { host: text(), tree: object() }),
    errors: [404],
    handle: (admin, values) => admin.actor.tree(values.host)
  }),
  'actor-show': operation({
    summary: 'One actor: its state, mailbox and last crashes',
    notes: '`contents` has at most 1,000 values. The last 16 crashes are listed.',
    route: 'GET /api/v1/actors/:actor',
    right: 'operator',
    effect: 'reads',
    parameters: { host, actor },
    reply: json('The actor, with the same members as in the tree', {
      ...named,
      name: text(),
      kind: text(),
      thread: text(),
      state: text(),
      contents: any('Part of its in-memory state. For user data, only the size is shown'),
      crashes: objects()
    }),
    errors: [400, 404],
    handle: (admin, values) => admin.actor.show(values)
  }),
  'actor-watch': operation({
    summary: 'Watch the messages that an actor handles, for a limited time',
    notes: 'An actor can have only one watch at a time, and a thread at most eight.',
    route: 'POST /api/v1/actors/:actor/watch',
    right: 'operator',
    effect: 'changes',
    parameters: {
      host,
      actor,
      seconds: parameter.whole(1, limits.watchSecondsMax, watchDefaults.seconds),
      messages: parameter.whole(
        0,
        limits.watchedMessagesMax,
        watchDefaults.messages,
        'Number of messages to list; all messages are counted by kind'
      )
    },
    reply: { ...watched, status: 202 },
    errors: [400, 404, 409],
    handle: (admin, { seconds, messages, ...place }) => admin.actor.watch(place, { what: 'watch', seconds, messages })
  }),
  'actor-watched': operation({
    summary: 'The result of an actor’s last watch, which is kept for a minute',
    notes: 'A reply lists at most 200 messages: continue with `after`.',
    route: 'GET /api/v1/actors/:actor/watch',
    right: 'operator',
    effect: 'reads',
    parameters: {
      host,
      actor,
      after: describedAs(
        whole('List only messages after the one with this number'),
        parameter.whole(0, limits.watchedMessagesMax, 0)
      )
    },
    reply: watched,
    errors: [400, 404],
    handle: (admin, { after, ...place }) => admin.actor.watch(place, { what: 'read-watch', after })
  }),
  'actor-restart': operation({
    summary: 'Restart an actor and the actors that depend on it',
    notes: 'It waits at most 5 seconds for work in progress.',
    route: 'POST /api/v1/actors/:actor/restart',
    right: 'operator',
    effect: 'changes',
    parameters: { host, actor },
    reply: changed,
    errors: [400, 404, 503],
    handle: (admin, place) => admin.actor.change(place, { what: 'restart' })
  }),
  'actor-suspend': operation({
    summary: 'Suspend an actor for a limited time: its messages are queued until its mailbox is full',
    notes: '`gossip-agent` and `main.host` cannot be suspended.',
    route: 'POST /api/v1/actors/:actor/suspension',
    right: 'operator',
    effect: 'changes',
    parameters: {
      host,
      actor,
      seconds: parameter.whole(1, limits.suspensionSecondsMax, suspensionSeconds),
      force: parameter.flag('Suspend the actor even if others depend on it')
    },
    reply: changed,
    errors: [400, 404, 503],
    handle: (admin, { seconds, force, ...place }) => admin.actor.change(place, { what: 'suspend', seconds, isForced: force })
  }),
  'actor-resume': operation({
    summary: 'End the suspension of an actor',
    route: 'DELETE /api/v1/actors/:actor/suspension',
    right: 'operator',
    effect: 'changes',
    parameters: { host, actor },
    reply: changed,
    errors: [400, 404],
    handle: (admin, place) => admin.actor.change(place, { what: 'resume' })
  }),
  'recording-begin': operation({
    summary:
      'Record the messages that actors of a host receive, for replay. The actors restart when the recording starts and when it ends',
    notes: 'A host runs one recording at a time, and keeps it in memory.',
    route: 'POST /api/v1/recording',
    right: 'data',
    effect: 'changes',
    parameters: {
      host,
      seconds: parameter.whole(1, limits.recordingSecondsMax, recordingDefaults.seconds),
      megabytes: parameter.whole(1, limits.recordingBytesMax / megabyte, recordingDefaults.megabytes),
      actors: parameter.text('Names, separated by commas; vnode-* for all with that prefix. Default: all but the vnodes')
    },
    reply: { ...recording, status: 202 },
    errors: [400, 404, 409],
    handle: (admin, { host, seconds, megabytes, actors = '' }) =>
      admin.recordings.begin(host, seconds, megabytes * megabyte, actors)
  }),
  recording: operation({
    summary: 'The last recording of a host',
    route: 'GET /api/v1/recording',
    right: 'operator',
    effect: 'reads',
    parameters: { host },
    reply: recording,
    errors: [404],
    handle: (admin, values) => admin.recordings.state(values.host)
  }),
  'recording-end': operation({
    summary: 'End the recording',
    route: 'DELETE /api/v1/recording',
    right: 'data',
    effect: 'changes',
    parameters: { host, discard: parameter.flag('Also delete it; otherwise it is kept for ten minutes') },
    reply: recording,
    errors: [404],
    handle: (admin, { host, discard }) => admin.recordings.end(host, discard)
  }),
  'recording-piece': operation({
    summary: 'A piece of its file in `bytes_base64`, or the whole file over HTTP',
    right: 'data',
    effect: 'reads',
    parameters: { host, id: parameter.text(), offset: parameter.whole(0, 2 * limits.recordingBytesMax, 0) },
    handle: async (admin, { host, id = '', offset }) => pieceShown(host, await admin.recordings.piece(host, id, offset)),
    routes: [
      route({
        route: 'GET /api/v1/recording/:id',
        summary: 'The recording as a file for carillon simulate --replay. It contains keys and values',
        parameters: { id: parameter.requiredText(), host },
        reply: { status: 200, description: 'A recording', body: ['application/octet-stream', { ...text(), format: 'binary' }] },
        errors: [404]
      })
    ]
  })
}
