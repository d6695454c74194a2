import type { Reader } from '../../bus/codec.ts'
import { entryTags, resultTags, type StepHead } from './recorded-steps.ts'
import { NameReader, readValue } from './value-codec.ts'

/** The recorded answer to a question. */
export type RecordedResult =
  | { readonly value: unknown }
  | { readonly object: number }
  | { readonly thrown: { readonly name: string; readonly message: string } }

/** What an actor asked or did during a step. */
export interface RecordedInput {
  readonly name: string
  readonly digest: number
  readonly callBacks: readonly number[]
  readonly result: RecordedResult
  /** Steps of the same actor that ran during the question. */
  readonly during: readonly RecordedStep[]
}

export interface RecordedStep {
  readonly actor: string
  /** On the thread's monotonic clock. */
  readonly atMs: number
  readonly head: StepHead
  readonly content: unknown
  readonly inputs: readonly RecordedInput[]
  /** `cut` means that the recording or the thread ended during the step. */
  readonly end: 'normal' | 'cut' | { readonly error: string }
}

interface OpenStep {
  readonly actor: string
  readonly atMs: number
  readonly head: StepHead
  readonly content: unknown
  readonly inputs: RecordedInput[]
  /** Nested steps that have not yet been attached to the question during which they ran. */
  inner: RecordedStep[]
}

/** Reads the steps of one thread, in the order in which they ended. @throws {MalformedFrame} */
export function* readSteps(reader: Reader): Generator<RecordedStep> {
  const names = new NameReader()
  const open: OpenStep[] = []
  let us = 0
  const time = (): number => {
    const coded = reader.varint()
    us += coded % 2 === 0 ? coded / 2 : -(coded + 1) / 2
    return us / 1_000
  }
  while (reader.remaining > 0) {
    const tag = reader.u8()
    const last = open.at(-1)
    if (tag === entryTags.step) {
      const actor = names.read(reader)
      const atMs = time()
      const head = readValue(reader, names) as StepHead
      open.push({ actor, atMs, head, content: readValue(reader, names), inputs: [], inner: [] })
    } else if (last === undefined) reader.fail('an entry is outside of all steps')
    else if (tag === entryTags.time) add(last, { name: names.read(reader), digest: 0, callBacks: [], result: { value: time() } })
    else if (tag === entryTags.input) add(last, readInput(reader, names))
    else if (tag === entryTags.end || tag === entryTags.threw) {
      open.pop()
      const step = ended(last, tag === entryTags.end ? 'normal' : { error: reader.utf8() })
      const outer = open.at(-1)
      if (outer?.actor === step.actor) outer.inner.push(step)
      else yield step
    } else reader.fail(`${tag} is not the tag of an entry`)
  }
  for (const step of open.reverse()) yield ended(step, 'cut')
}

function add(step: OpenStep, input: Omit<RecordedInput, 'during'>): void {
  step.inputs.push({ ...input, during: step.inner })
  step.inner = []
}

function ended({ actor, atMs, head, content, inputs }: OpenStep, end: RecordedStep['end']): RecordedStep {
  return { actor, atMs, head, content, inputs, end }
}

function readInput(reader: Reader, names: NameReader): Omit<RecordedInput, 'during'> {
  const name = names.read(reader)
  const digest = reader.u32()
  const callBacks = Array.from({ length: reader.count() }, () => reader.varint())
  const tag = reader.u8()
  if (tag === resultTags.object) return { name, digest, callBacks, result: { object: reader.varint() } }
  const value = readValue(reader, names)
  if (tag === resultTags.value) return { name, digest, callBacks, result: { value } }
  if (tag !== resultTags.threw) return reader.fail(`${tag} is not the tag of a result`)
  return { name, digest, callBacks, result: { thrown: value as { name: string; message: string } } }
}
