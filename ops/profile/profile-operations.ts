import { limits } from '../../model/limits.ts'
import { pieceShown } from '../file-pieces.ts'
import { operation, route } from '../operation.ts'
import { describedAs, parameter } from '../parameter.ts'
import { json, schema } from '../schema.ts'

const { text, whole, number, choice, object, objects, orNull } = schema

export const profileDefaults = Object.freeze({ thread: 'data-0', seconds: 10, rows: 30 })

const table = object(
  {
    duration_ms: number(),
    samples: whole(),
    idle_share: number(),
    busy_ms: number(),
    garbage_share: number(),
    native_share: number(),
    functions_seen: whole(),
    functions: objects({
      function: text(),
      place: text('file:line'),
      self_ms: number(),
      total_ms: number(),
      self_share: number(),
      total_share: number()
    })
  },
  'Present when the profile is done. garbage_share, native_share and the self_share of all functions are shares of the busy time, and add up to 1'
)

const profile = json('The profile', {
  host: text(),
  id: text(),
  thread: text(),
  seconds: whole(),
  state: choice(['running', 'done', 'failed']),
  left_ms: whole('Remaining time of the profile'),
  error: text('Reason if the profile failed'),
  file_bytes: whole(),
  table: orNull(table)
})

export const profileOperations = {
  'profile-begin': operation({
    summary: 'Start a CPU profile of a thread; each host runs one at a time',
    route: 'POST /api/v1/profile',
    right: 'operator',
    effect: 'changes',
    parameters: {
      host: parameter.host(),
      thread: describedAs({ ...text('main, system, api, data-0 …'), default: profileDefaults.thread }, parameter.text()),
      seconds: parameter.whole(1, limits.profileSecondsMax, profileDefaults.seconds)
    },
    reply: { ...profile, status: 202 },
    errors: [400, 404, 409],
    handle: (admin, { host, thread = profileDefaults.thread, seconds }) => admin.profiles.begin(host, thread, seconds)
  }),
  profile: operation({
    summary: 'The last CPU profile of a host, summarised by function',
    route: 'GET /api/v1/profile',
    right: 'operator',
    effect: 'reads',
    parameters: { host: parameter.host(), top: parameter.whole(1, limits.profileRowsMax, profileDefaults.rows) },
    reply: profile,
    errors: [400, 404],
    handle: (admin, { host, top }) => admin.profiles.state(host, top)
  }),
  'profile-piece': operation({
    summary: 'A piece of its file in `bytes_base64`, or the whole file over HTTP',
    right: 'operator',
    effect: 'reads',
    parameters: { host: parameter.host(), id: parameter.text(), offset: parameter.whole(0, limits.profileBytesMax, 0) },
    handle: async (admin, { host, id = '', offset }) => pieceShown(host, await admin.profiles.piece(host, id, offset)),
    routes: [
      route({
        route: 'GET /api/v1/profile/:id',
        summary: 'The last CPU profile as a file for Chrome DevTools',
        notes: `It is kept for ten minutes, unless it has more than ${limits.profileBytesMax / 2 ** 20} MiB.`,
        parameters: { id: parameter.requiredText(), host: parameter.host() },
        reply: { status: 200, description: 'A .cpuprofile', body: ['application/json', object()] },
        errors: [404, 413]
      })
    ]
  })
}
