// What an operator can do about a fault. The console shows it, so this runs in a browser, too.

/** One of several things that an operator can do. */
export interface Way {
  /** When to choose it, and what it does. No full stop. */
  readonly text: string
  /** To be run in this order. */
  readonly commands: readonly string[]
}

/** A remedy with commands is a list of ways: a terminal would wrap a command inside a sentence, and a copy of it would fail. */
export type Remedy = string | readonly Way[]

export const way = (text: string, ...commands: string[]): Way => ({ text, commands })

export function waysIn(remedy: Remedy): readonly Way[] {
  return typeof remedy === 'string' ? [way(remedy)] : remedy
}

/** The whole remedy as one text, for logs and JSON. */
export function remedyText(remedy: Remedy): string {
  const texts = waysIn(remedy).map(({ text, commands }) =>
    commands.length === 0 ? text : `${text}: ${commands.join(', then ')}`
  )
  return texts.map((text, at) => (at === 0 ? text : text.charAt(0).toUpperCase() + text.slice(1))).join('. ')
}

/** A remedy in both forms. */
export interface Advice {
  /** What to do. */
  readonly remedy: string
  /** If `remedy` has commands or is a choice: the same, with the commands set apart. */
  readonly ways?: readonly Way[]
}

export function adviceOf(remedy: Remedy): Advice {
  return typeof remedy === 'string' ? { remedy } : { remedy: remedyText(remedy), ways: remedy }
}

/** The reverse of `adviceOf`. */
export function remedyIn({ remedy, ways }: Advice): Remedy {
  return ways ?? remedy
}
