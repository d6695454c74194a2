// Whether load may explain why a host is not ready. It reads the sentences of `/readyz`, which hosts of every release send, and
// runs in a browser, too.

/** `overloaded`: the host refuses its own test requests. `late`: they time out, which an overload and a hang both cause. */
export type Strain = 'overloaded' | 'late'

/** Stands for the report of a host that did not send one in time. */
export const unreportedText = 'it does not report whether it answers requests'
/** Stands for the report of an API thread that did not send one in time. */
export const silentDoorText = 'its HTTP door does not answer'

const refusal = /^\w+ fail on .*(?:overloaded|at a lower rate|too many \w+ are waiting)/
const timeout = /^\w+ fail on .*(?:no answer within|after its timeout|timed out|\(expired\))/

/** @param missing the host's own faults come first, so the first one decides whether load is the matter */
export function strainOf(missing: readonly string[] = []): Strain | undefined {
  const [first = ''] = missing
  if (![unreportedText, silentDoorText].includes(first) && !refusal.test(first) && !timeout.test(first)) return undefined
  return missing.some(text => refusal.test(text)) ? 'overloaded' : 'late'
}
