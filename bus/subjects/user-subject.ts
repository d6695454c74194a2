import type { ThreadAddress } from '../bus.ts'

/*
 * How subjects name users. This file and `subject.ts` define all NATS subjects that Carillon uses.
 */

/**
 * The subject token that identifies the publishing user. A nats-server lets each user publish only with its own token, so doors
 * know which user sent a request.
 */
export function userToken(user: string): string {
  return `@${user}`
}

/** The user whose batch arrived at a thread's inbox; undefined if the sender is not a user. */
export function senderOf(subject: string): string | undefined {
  const at = subject.indexOf('.~.@')
  return at < 0 ? undefined : subject.slice(at + 4)
}

/** Prefix of the inboxes of a user's connections. No other user may subscribe to them. */
export function userInboxes(user: string): string {
  return `_INBOX.${user}`
}

/**
 * Login of clients that have only a certificate, which a nats-server does not compare with users. It lets them ask where they can
 * exchange the certificate for a token, and nothing else. No user can have this name.
 */
export const certificateGuest = Object.freeze({ user: '~certificate', pass: 'certificate', inboxPrefix: '_INBOX.~certificate' })

/** Whether a reply goes to such a client. */
export function isGuestInbox(reply: string): boolean {
  return reply.startsWith(`${certificateGuest.inboxPrefix}.`)
}

/** The user's name if the inbox belongs to a user; otherwise part of an unguessable name. */
export function nameInInbox(inbox: string): string {
  const start = '_INBOX.'.length
  const end = inbox.indexOf('.', start)
  return inbox.startsWith('_INBOX.') ? inbox.slice(start, end < 0 ? undefined : end) : ''
}

/** Whether a subject is the inbox of one connection of this user. */
export function isUserInbox(user: string, subject: string): boolean {
  const base = `${userInboxes(user)}.`
  return subject.startsWith(base) && /^[0-9a-f]{24}_[A-Za-z0-9]{4}$/.test(subject.slice(base.length))
}

/** Subject at which users ask for the address of a thread's endpoint. Hosts and the cluster's token use `linkSubject`. */
export function userLinkSubject(cluster: string, thread: ThreadAddress | '*.*'): string {
  return `${cluster}.link.${thread}`
}

/** The user named by the subject token at index `start`; undefined if that token does not name a user. */
export function userAt(subject: string, start: number): string | undefined {
  if (subject.charCodeAt(start) !== 0x40) return undefined
  const end = subject.indexOf('.', start)
  return subject.slice(start + 1, end < 0 ? undefined : end)
}

/** @param end the part of an admin request's subject after `<cluster>.admin.` */
export function adminRequestIn(end: string): { readonly user: string | undefined; readonly name: string } {
  const user = userAt(end, 0)
  return { user, name: user === undefined ? end : end.slice(user.length + 2) }
}

/**
 * The subject for a reply; '' if there is none, or a host must not publish there. Hosts may publish to every subject. A client
 * must therefore not choose a reply subject that hosts or nats-servers act on. Otherwise it could make a host send messages that
 * the client itself may not send.
 * @param cluster the cluster's name, which starts every subject that hosts use
 */
export function replySubject(cluster: string, reply: string | undefined): string {
  return reply === undefined || reply.startsWith(cluster) || reply.startsWith('$') ? '' : reply
}
