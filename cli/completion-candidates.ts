import type { Argument, Command, Option } from 'commander'

/** Names that only the shell or the cluster knows. */
export type NameKind = 'files' | 'hosts' | 'buckets' | 'datacenters'

export interface Candidate {
  readonly value: string
  readonly description: string
}

/** The possible completions at the cursor. */
export interface Completion {
  readonly candidates: readonly Candidate[]
  /** The kind of names that are also allowed at the cursor. */
  readonly names: NameKind | undefined
  /** The word up to the cursor, without `--option=`. */
  readonly typed: string
  /** `--option=` if the word starts with it; otherwise ''. */
  readonly before: string
}

/** Kind of name that an option or argument takes, by the placeholder in its definition. */
const kindByPlaceholder: Readonly<Record<string, NameKind>> = Object.freeze({
  FILE: 'files',
  DIR: 'files',
  HOST: 'hosts',
  OLD: 'hosts',
  NEW: 'hosts',
  DC: 'datacenters'
})
/** Options whose placeholder is a plain NAME or VALUE. Values of all others, such as tokens, are not completed. */
const kindByOption: Readonly<Record<string, NameKind>> = Object.freeze({
  '--host': 'hosts',
  '--bucket': 'buckets',
  '--datacenter': 'datacenters'
})
/** Matches the host settings that take a path. */
const isPath = /^--(data|nats-server|tls-(ca|cert|key)|.*-file)$/

/**
 * Completes a command line from the definitions of the commands.
 * @param program must include the options of the command being typed
 * @param words the words after `carillon`, up to the cursor; the last one is incomplete, and may be empty
 */
export function completionOf(program: Command, words: readonly string[]): Completion {
  const last = words.at(-1) ?? ''
  const { command, used, places, open, isPlain } = walk(program, words.slice(0, -1))
  const [, before = '', typed = last] = (isPlain ? null : /^(--[a-z-]+=)(.*)$/s.exec(last)) ?? []
  const optionWithValue = open ?? (before === '' ? undefined : optionNamed(command, before.slice(0, -1)))
  if (optionWithValue !== undefined) return { ...valuesOf(optionWithValue), typed, before }
  if (before !== '') return { candidates: [], names: undefined, typed, before }
  if (last.startsWith('-') && !isPlain) return { candidates: optionsOf(command, used), names: undefined, typed: last, before: '' }
  return { ...positionalsOf(command, places), typed: last, before: '' }
}

interface ParsedWords {
  readonly command: Command
  readonly used: ReadonlySet<Option>
  /** Number of arguments so far. */
  readonly places: number
  /** The option whose value comes next. */
  readonly open: Option | undefined
  /** Whether `--` was given, so that only arguments follow. */
  readonly isPlain: boolean
}

function walk(program: Command, words: readonly string[]): ParsedWords {
  let command = program
  let open: Option | undefined
  let places = 0
  let isPlain = false
  const used = new Set<Option>()
  for (const word of words) {
    if (open !== undefined) open = undefined
    else if (word === '--' && !isPlain) isPlain = true
    else if (word.startsWith('-') && word !== '-' && !isPlain) {
      const option = optionNamed(command, word.split('=', 1)[0]!)
      if (option !== undefined) used.add(option)
      open = option?.required === true && !word.includes('=') ? option : undefined
    } else {
      const next = places === 0 ? command.commands.find(each => each.name() === word) : undefined
      if (next === undefined) places++
      else command = next
    }
  }
  return { command, used, places, open, isPlain }
}

function optionNamed(command: Command, name: string): Option | undefined {
  return allOptions(command).find(({ long, short }) => long === name || short === name)
}

/** Options of a command and of its default subcommand, for which Commander has no public property. */
function allOptions(command: Command): readonly Option[] {
  const defaultName: unknown = Reflect.get(command, '_defaultCommandName')
  return [...command.options, ...(command.commands.find(each => each.name() === defaultName)?.options ?? [])]
}

function optionsOf(command: Command, used: ReadonlySet<Option>): Candidate[] {
  const unused = allOptions(command).filter(option => !option.hidden && (!used.has(option) || option.variadic))
  const help = { value: '--help', description: 'print help' }
  return [...unused.map(({ long, short, description }) => ({ value: long ?? short ?? '', description })), help]
}

function valuesOf(option: Option): Pick<Completion, 'candidates' | 'names'> {
  const placeholder = /<([^>]+)>/.exec(option.flags)?.[1] ?? ''
  const candidates = (option.argChoices ?? []).map(value => ({ value, description: '' }))
  const long = option.long ?? ''
  return { candidates, names: kindByPlaceholder[placeholder] ?? kindByOption[long] ?? (isPath.test(long) ? 'files' : undefined) }
}

function positionalsOf(command: Command, places: number): Pick<Completion, 'candidates' | 'names'> {
  if (command.commands.length > 0) {
    const candidates = command.commands.map(each => ({ value: each.name(), description: each.summary() }))
    return { candidates: places === 0 ? candidates : [], names: undefined }
  }
  const last = command.registeredArguments.at(-1)
  const argument = command.registeredArguments[places] ?? (last?.variadic === true ? last : undefined)
  if (argument === undefined) return { candidates: [], names: undefined }
  const candidates = (argument.argChoices ?? []).map(value => ({ value, description: '' }))
  return { candidates, names: kindOfArgument(command, argument) }
}

function kindOfArgument(command: Command, argument: Argument): NameKind | undefined {
  const name = argument.name()
  return name === 'NAME' && command.parent?.name() === 'bucket' ? 'buckets' : kindByPlaceholder[name]
}
