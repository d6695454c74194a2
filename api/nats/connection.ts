import type { MsgHdrs } from 'nats'
import type { HostConnection } from '../../bus/nats/host-connection.ts'
import type { KvRequestSubject } from '../../bus/subjects/subject.ts'
import { type Fault, fault } from '../../model/fault.ts'
import type { CallerQueue } from '../../model/load/fair-queue.ts'

/** Parts of an application-account connection that the doors use. The owner of the connection closes it. */
export type DoorConnection = Pick<HostConnection, 'subscribe' | 'publish'>

/** `sid` of a message from a client that is connected to the thread itself. Subscriptions count from 1. */
export const directSid = 0

/** Set by a relay: how long a silence may have held the request up, in milliseconds. Earlier releases ignore it. */
export const heldHeader = 'forwarded-after-ms'

/** A received message. The receiver may keep its bytes. */
export interface Incoming {
  readonly subject: string
  /** The parts of the subject; undefined unless it names an operation on keys. */
  readonly about: KvRequestSubject | undefined
  readonly headers: MsgHdrs | undefined
  readonly data: Uint8Array
  /** Subject for the reply; '' if none is expected. */
  readonly reply: string
  /** Time of arrival on the connection. The request may have waited at the door since. */
  readonly startedMs: number
  /** How long a silence may have held it up before that. */
  readonly heldMs: number
  /** Undefined until `callerOf` has looked it up. */
  caller: CallerQueue<Incoming> | undefined
}

/**
 * The headers of a message. Use this instead of `message.headers`, which parses them on access and throws for names that NATS
 * accepts but the library refuses. That exception would stop the reader of the connection, and so all later requests.
 */
export function headersOf(message: { readonly headers?: MsgHdrs | undefined }): MsgHdrs | undefined | Fault {
  try {
    return message.headers
  } catch (error) {
    const why = headerText((error as Error).message).slice(0, 160)
    return fault(
      'bad_request',
      `the headers are malformed (${why}): header names must be printable ASCII without spaces or colons`,
      {
        outcome: 'refused'
      }
    )
  }
}

const plainMarks: Readonly<Record<string, string>> = Object.freeze({ '…': '...', '’': "'" })

/** Readable text for a header's value, which must be printable ASCII (NATS ADR-4). The Java client stops reading otherwise. */
export function headerText(text: string): string {
  return text.replace(/[^ -\uffff]+|[^ -~]/g, found => (found < '\x80' ? ' ' : (plainMarks[found] ?? escaped(found))))
}

/** JSON for a header's value. */
export function headerJson(value: object): string {
  return JSON.stringify(value).replace(/[^ -~]/g, escaped)
}

function escaped(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`
}
