import { WorkFailure } from './work-failure.ts'

/** Checks that a reply has the expected member. A host of another version may omit it, which should give a readable error. */
export function shaped<T>(reply: unknown, member: string, request: string): T {
  if (typeof reply === 'object' && reply !== null && member in reply) return reply as T
  throw new WorkFailure(`the cluster's reply to ${request} has no "${member}": check that it runs a compatible version`)
}
