const name = String.raw`[\w-]+(?:[.:]+[\w-]+)*`
const flag = `--(?:(?:add|bucket|datacenter|dc|expires|host|level|names?|newcomers|replaces|state|zones?) ${name}|join ${name}(?:,${name})*|prefix '[^' ]+'|[a-z][a-z-]*)`
/** A command's own words, with the host or bucket that it always takes. */
const verb = `weight ${name} ${name}|replace ${name} ${name}|(?:join|remove|postpone|bucket set|groups skip|groups remove|user change) (?!--)${name}|(?:jobs|groups) (?:retry|cancel|repair|skip|remove)|config check|user list|[a-z]+`
const command = String.raw`\bcarillon (?:${verb})(?: (?:${flag}|[A-Z]{2,}\b|\w+=\w+))*`
const beforeName = String.raw`(?:\d|^The) jobs? of |\d named |[Tt]he job (?=\S+ failed)|^The group (?:\S+ of )?`
const code = new RegExp(String.raw`(${command}|(?<= )${flag}|(?<=${beforeName})[^\s,;]+(?<!\.))`)
/** Where the text of a program begins. An error must not be able to pass for advice. */
const outsideText = /“| with the prefix |$/

/** Splits a sentence of a finding. The parts at odd places are commands, flags, and the names of buckets, jobs and groups. */
export function codeParts(sentence: string): string[] {
  const end = sentence.search(outsideText)
  const parts = sentence.slice(0, end).split(code)
  return parts.with(parts.length - 1, parts.at(-1)! + sentence.slice(end))
}
