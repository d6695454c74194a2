import { badRequest } from '../../api/client/errors.ts'
import type { Admin } from '../admin.ts'
import { flagOf, type Members, numberTextOf, textOf } from '../request-members.ts'

/** Requests about single actors and recordings of them: see `admin-requests`. */
export const actorRequests: Readonly<Record<string, (admin: Admin, request: Members) => Promise<string>>> = Object.freeze({
  'actor-show': async (admin, request) => JSON.stringify(await admin.actor.show(...hostAndActorOf(admin, request))),
  'actor-watch': async (admin, request) => {
    const [seconds, messages] = [numberTextOf(request, 'seconds'), numberTextOf(request, 'messages')]
    return JSON.stringify(await admin.actor.watch(...hostAndActorOf(admin, request), seconds, messages))
  },
  'actor-watched': async (admin, request) =>
    JSON.stringify(await admin.actor.watched(...hostAndActorOf(admin, request), numberTextOf(request, 'after'))),
  'actor-restart': async (admin, request) => JSON.stringify(await admin.actor.restart(...hostAndActorOf(admin, request))),
  'actor-suspend': async (admin, request) => {
    const [seconds, isForced] = [numberTextOf(request, 'seconds'), flagOf(request, 'force')]
    return JSON.stringify(await admin.actor.suspend(...hostAndActorOf(admin, request), seconds, isForced))
  },
  'actor-resume': async (admin, request) => JSON.stringify(await admin.actor.resume(...hostAndActorOf(admin, request))),
  'recording-begin': async (admin, request) => {
    const [seconds, megabytes] = [numberTextOf(request, 'seconds'), numberTextOf(request, 'megabytes')]
    const options = { seconds, megabytes, actors: textOf(request, 'actors') }
    return JSON.stringify(await admin.recordings.begin(hostOf(admin, request), options))
  },
  recording: async (admin, request) => JSON.stringify(await admin.recordings.state(hostOf(admin, request))),
  'recording-end': async (admin, request) =>
    JSON.stringify(await admin.recordings.end(hostOf(admin, request), flagOf(request, 'discard'))),
  'recording-piece': async (admin, request) => {
    const host = hostOf(admin, request)
    const piece = await admin.recordings.piece(host, textOf(request, 'id') ?? '', numberTextOf(request, 'offset'))
    const { id, offset, size, bytes } = piece
    return JSON.stringify({ host, id, offset, size, bytes_base64: Buffer.from(bytes).toString('base64') })
  }
})

/** The host and the actor that a request names. */
function hostAndActorOf(admin: Admin, request: Members): [host: string, actor: string] {
  const actor = textOf(request, 'actor')
  if (actor === undefined) throw badRequest('the request has no "actor": add it')
  return [hostOf(admin, request), actor]
}

function hostOf(admin: Admin, request: Members): string {
  return admin.hostNamed(textOf(request, 'host'))
}
