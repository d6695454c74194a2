import { Writer } from '../../bus/codec.ts'
import { errorOf, errorText } from '../../runtime/supervision/crash.ts'
import { entryTags, resultTags, type StepHead, toMicroseconds } from './recorded-steps.ts'
import { NameWriter, writeValue } from './value-codec.ts'

/** Where the entries of one thread go. */
export interface RecordingMemory {
  /** Copies the first `length` bytes. @returns false if the limit is reached, or the recording is over */
  append(bytes: Buffer, length: number): boolean
}

/** What an actor got for a question: a plain value, or an object that stays at the host. */
export type Result = { readonly value: unknown } | { readonly object: number }

/** Something that an actor asks its host for, or does there. */
export interface Question {
  readonly name: string
  /** Digest of the arguments that the actor passed; 0 if there were none. */
  readonly digest: number
  /** Numbers of the objects and functions that the host may call back. */
  readonly callBacks: readonly number[]
}

/**
 * Records the steps of a thread's actors, and everything that they ask for during those steps. A step is written before it runs,
 * so the recording also includes a message whose handling never finishes.
 */
export class Recorder {
  readonly #memory: RecordingMemory
  readonly #now: () => number
  readonly #writer = new Writer()
  readonly #names = new NameWriter()
  #lastUs = 0
  #depth = 0
  #isOn = true

  constructor(memory: RecordingMemory, now: () => number) {
    this.#memory = memory
    this.#now = now
  }

  /** Whether a step is being recorded. Calls between steps, such as those for metrics, do not affect what actors decide. */
  get isRecording(): boolean {
    return this.#depth > 0 && this.#isOn
  }

  /** Ends the recording. */
  close(): void {
    this.#isOn = false
  }

  step<T>(actor: string, head: StepHead, content: unknown, run: () => T): T {
    if (!this.#isOn || !this.#begin(actor, head, content)) return run()
    this.#depth += 1
    try {
      const result = run()
      this.#writer.u8(entryTags.end)
      return result
    } catch (error) {
      this.#writer.u8(entryTags.threw)
      this.#writer.utf8(errorText(errorOf(error)))
      throw error
    } finally {
      this.#depth -= 1
      if (this.#depth === 0) this.#flush()
    }
  }

  /** @returns the time, rounded to what is recorded */
  time(name: string, ms: number): number {
    if (!this.isRecording) return ms
    this.#writer.u8(entryTags.time)
    this.#names.write(name, this.#writer)
    return this.#writeTime(ms) / 1_000
  }

  input(question: Question, result: Result): void {
    if (!this.isRecording) return
    this.#question(question)
    if ('object' in result) {
      this.#writer.u8(resultTags.object)
      this.#writer.varint(result.object)
    } else {
      this.#writer.u8(resultTags.value)
      this.#value(result.value)
    }
  }

  threw(question: Question, thrown: unknown): void {
    if (!this.isRecording) return
    this.#question(question)
    this.#writer.u8(resultTags.threw)
    const error = errorOf(thrown)
    const { name, message } = error
    // The error's other members are figures, such as the key of a damaged record.
    this.#value(Object.fromEntries([...Object.entries(error), ['name', name], ['message', message]]))
  }

  #question({ name, digest, callBacks }: Question): void {
    this.#writer.u8(entryTags.input)
    this.#names.write(name, this.#writer)
    this.#writer.u32(digest)
    this.#writer.varint(callBacks.length)
    for (const number of callBacks) this.#writer.varint(number)
  }

  /** @returns false if the step cannot be recorded, in which case the recording stops for good */
  #begin(actor: string, head: StepHead, content: unknown): boolean {
    this.#writer.u8(entryTags.step)
    this.#names.write(actor, this.#writer)
    this.#writeTime(this.#now())
    this.#value(head)
    this.#value(content)
    if (this.#depth === 0) this.#flush()
    return this.#isOn
  }

  #value(value: unknown): void {
    writeValue(value, this.#writer, this.#names)
  }

  /** @returns the time in whole microseconds */
  #writeTime(ms: number): number {
    const us = toMicroseconds(ms)
    const difference = us - this.#lastUs
    this.#lastUs = us
    this.#writer.varint(difference < 0 ? -2 * difference - 1 : 2 * difference)
    return us
  }

  #flush(): void {
    if (this.#isOn) this.#isOn = this.#memory.append(this.#writer.buffer, this.#writer.position)
    this.#writer.clear()
  }
}
