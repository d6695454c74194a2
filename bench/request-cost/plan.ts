import { parseArgs } from 'node:util'

/** What `.ci/run cost` compares with. Move it only to a commit that is cheaper, so that small rises add up until they show. */
export const baseline = '0b7ea6a2'

const choices = {
  door: ['nats', 'client', 'http', 'embedded'],
  bucket: ['last-write-wins', 'plain'],
  values: ['equal', 'json']
} as const
const [keysMax, burstMax, secondsMax] = [10_000_000, 512, 3_600]

export interface Load {
  readonly name: string
  readonly kind: 'put' | 'get' | 'mixed'
  /** Requests that are sent at once, each for another key. */
  readonly burst: number
}

export interface Case {
  readonly name: string
  readonly door: (typeof choices.door)[number]
  readonly bucket: (typeof choices.bucket)[number]
  readonly values: (typeof choices.values)[number]
  readonly keys: number
  readonly loads: readonly Load[]
  /** Seconds of warm-up for each build. With 0, each build runs alone, and is measured from its first request. */
  readonly warm: number
  /** Seconds of each load for each build. */
  readonly seconds: number
}

export interface Plan {
  /** Commits, or paths of built checkouts. Ratios are to the first. */
  readonly against: readonly string[]
  readonly hasControl: boolean
  readonly cases: readonly Case[]
  readonly isJson: boolean
}

type Settings = Omit<Case, 'name'>

const defaults: Settings = {
  door: 'nats',
  bucket: 'last-write-wins',
  values: 'equal',
  keys: 10_000,
  loads: loadsOf('put64,get64,mixed1'),
  warm: 20,
  seconds: 10
}

/** What each case fixes. The options set the rest. */
const namedCases: Readonly<Record<string, Partial<Settings>>> = {
  nats: { door: 'nats' },
  client: { door: 'client' },
  http: { door: 'http' },
  embedded: { door: 'embedded' },
  plain: { bucket: 'plain' },
  json: { values: 'json' },
  'many-keys': { keys: 300_000 },
  'first-seconds': { warm: 0, seconds: 10, loads: loadsOf('mixed64') }
}

export const usage = `  --against COMMIT  a commit, or the path of a built checkout; repeatable, and ratios are to the first (${baseline})
  --no-control      do not run that first build twice; the control shows how far a build differs from itself
  --cases NAMES     ${Object.keys(namedCases).join(', ')} (all, in about 25 minutes)
  --loads LOADS     put, get or mixed, each with the size of a burst (${namesOf(defaults.loads)})
  --seconds S       of each load, for each build (${defaults.seconds})
  --warm S          of warm-up, for each build (${defaults.warm})
  --json            print one object instead of tables

Without --cases, each of these makes one case of its own. With --cases, options set what a case leaves open.
  --door DOOR       nats (plain requests), client (TypeScript), http or embedded (openStore) (${defaults.door})
  --bucket BUCKET   last-write-wins, or plain, where each write is a set (${defaults.bucket})
  --values VALUES   equal (the same 100 random bytes) or json (another order in each write) (${defaults.values})
  --keys N          (${defaults.keys})
  --warm 0          runs each build alone, and measures from its first request, with an empty bucket`

/** @throws {RangeError} an option is not valid */
export function planOf(words: readonly string[]): Plan {
  const { against = [baseline], 'no-control': noControl = false, json = false, cases: names, ...texts } = optionsIn(words)
  const given = settingsOf(texts)
  const isCustom = given.warm === 0 || (given.door ?? given.bucket ?? given.values ?? given.keys) !== undefined
  const chosen = names?.split(',').map(name => oneOf('cases', name, Object.keys(namedCases)))
  const cases = (chosen ?? (isCustom ? ['custom'] : Object.keys(namedCases))).map(name => ({
    name,
    ...defaults,
    ...given,
    ...namedCases[name]
  }))
  for (const option of Object.keys(given))
    if (cases.every(({ name }) => option in (namedCases[name] ?? {})))
      throw new RangeError(`--cases ${names} already sets --${option}: leave out one of the two`)
  for (const { keys, loads } of cases)
    for (const { name, burst } of loads)
      if (burst > keys) throw new RangeError(`the load ${name} needs ${burst} keys, but there are ${keys}: raise --keys`)
  return { against, hasControl: !noControl, cases, isJson: json }
}

export function caseText({ name, door, bucket, values, keys, warm, seconds }: Case): string {
  return `${name}: --door ${door} --bucket ${bucket} --values ${values} --keys ${keys} --warm ${warm} --seconds ${seconds}`
}

function optionsIn(words: readonly string[]) {
  const [text, flag] = [{ type: 'string' }, { type: 'boolean' }] as const
  const settings = { door: text, bucket: text, values: text, keys: text, loads: text, warm: text, seconds: text }
  const options = { against: { ...text, multiple: true }, 'no-control': flag, json: flag, cases: text, ...settings } as const
  try {
    return parseArgs({ args: [...words], options }).values
  } catch (error) {
    throw new RangeError(`${(error as Error).message}\n--help lists the options.`, { cause: error })
  }
}

function settingsOf(texts: { readonly [Name in keyof Settings]?: string | undefined }): Partial<Settings> {
  const { door, bucket, values, keys, loads, warm, seconds } = texts
  return {
    ...(door !== undefined && { door: oneOf('door', door, choices.door) }),
    ...(bucket !== undefined && { bucket: oneOf('bucket', bucket, choices.bucket) }),
    ...(values !== undefined && { values: oneOf('values', values, choices.values) }),
    ...(keys !== undefined && { keys: numberOf('keys', keys, 'a whole number', 1, keysMax) }),
    ...(loads !== undefined && { loads: loadsOf(loads) }),
    ...(warm !== undefined && { warm: numberOf('warm', warm, 'a number', 0, secondsMax) }),
    ...(seconds !== undefined && { seconds: numberOf('seconds', seconds, 'a number', 0.1, secondsMax) })
  }
}

function oneOf<Word extends string>(option: string, word: string, words: readonly Word[]): Word {
  if (words.includes(word as Word)) return word as Word
  throw new RangeError(`--${option} has "${word}": choose from ${words.join(', ')}`)
}

function numberOf(option: string, text: string, kind: 'a number' | 'a whole number', min: number, max: number): number {
  const isWritten = (kind === 'a number' ? /^\d*\.?\d+$/ : /^\d+$/).test(text)
  if (isWritten && Number(text) >= min && Number(text) <= max) return Number(text)
  throw new RangeError(`--${option} has "${text}": use ${kind} from ${min} to ${max}`)
}

function loadsOf(text: string): Load[] {
  return text.split(',').map(name => {
    const [, kind, burst] = /^(put|get|mixed)([1-9]\d*)$/.exec(name) ?? []
    if (Number(burst) <= burstMax) return { name, kind: kind as Load['kind'], burst: Number(burst) }
    throw new RangeError(`--loads has "${name}": write put, get or mixed, and then a burst of 1 to ${burstMax}, as in put64`)
  })
}

function namesOf(loads: readonly Load[]): string {
  return loads.map(({ name }) => name).join(',')
}
