import type { ActorDescription } from '../actor.ts'
import type { CrashReport } from '../supervision/crash.ts'
import type { WatchShown, WatchTerms } from './message-watch.ts'

/** An operator's order for one actor. */
export type ActorOrder =
  /** Show its state. The answer is `actor`. */
  | { readonly what: 'show' }
  /** Start watching its messages. The answer is `watch`. */
  | ({ readonly what: 'watch' } & WatchTerms)
  /** Show the messages that the last watch saw after message number `after`. The answer is `watch`. */
  | { readonly what: 'read-watch'; readonly after: number }
  /** Restart it now, with the actors that depend on it. The answer is `changed`. */
  | { readonly what: 'restart' }
  /** Hold its messages for this many seconds; with `isForced`, even if other actors depend on it. The answer is `changed`. */
  | { readonly what: 'suspend'; readonly seconds: number; readonly isForced: boolean }
  /** End its suspension. The answer is `changed`. */
  | { readonly what: 'resume' }

/** An order for the named actor of a thread. */
export interface NamedOrder {
  readonly actor: string
  readonly order: ActorOrder
}

export type ActorAnswer =
  | { readonly kind: 'actor'; readonly shown: ActorShown }
  | { readonly kind: 'watch'; readonly shown: WatchShown }
  | { readonly kind: 'changed'; readonly shown: ActorChanged }

/** One actor, with the state that it holds. */
export interface ActorShown extends Omit<ActorDescription, 'children'> {
  /** See `stateView`; null if it is not running. */
  readonly contents: unknown
  /** The latest crashes, newest last. */
  readonly crashes: readonly CrashReport[]
  /** Actors that restart with it, itself included. */
  readonly group: readonly string[]
  /** How suspending this actor affects others; null if unknown. */
  readonly suspension: { readonly effect: string; readonly is_refused: boolean } | null
  /** Time until the suspension ends; 0 if it is not suspended. */
  readonly suspended_ms: number
}

/** What an operator has done to an actor. */
export interface ActorChanged {
  readonly state: ActorDescription['state']
  /** Names of the actors that were restarted. */
  readonly restarted: readonly string[]
  readonly suspended_ms: number
}
