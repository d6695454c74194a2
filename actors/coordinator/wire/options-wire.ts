import type { Message, Ref } from '../../../bus/bus.ts'
import type { Reader, Writer } from '../../../bus/codec.ts'
import type { Durability } from '../../../storage/record-store.ts'
import type { QuorumOptions, Strength } from '../coordinator-protocol.ts'
import { fits, noOptions, optionRows } from '../option-table.ts'

export const strengths: readonly Strength[] = ['weak', 'sloppy', 'strong']
export const durabilities: readonly Durability[] = ['committed', 'flushed']

/** Placeholder until the reference from the envelope is filled in. */
export const noReplyTo = undefined as unknown as Ref<Message>

export function at<T>(list: readonly T[], index: number, reader: Reader): T {
  if (index >= list.length) reader.fail(`choice ${index} is out of range (there are ${list.length} choices)`)
  return list[index] as T
}

/** In the first byte: the options that have a byte of their own follow. */
const flagBytes = 1
const inBytes = optionRows.filter(({ wire }) => wire === 'byte').map(({ member }) => member)
const inFirstByte = optionRows.flatMap(({ member, wire }) =>
  wire === 'byte' ? [] : [{ member, mask: 2 ** Math.ceil(Math.log2(wire.codes.length)) - 1, ...wire }]
)

export function writeOptions(options: QuorumOptions, writer: Writer): void {
  let first = 0
  if (options !== noOptions) {
    for (const { member, codes, shift } of inFirstByte) first |= Math.max(0, codes.indexOf(options[member])) << shift
    for (const member of inBytes) if (options[member] !== undefined) first |= flagBytes
  }
  writer.u8(first)
  if ((first & flagBytes) !== 0) for (const member of inBytes) writer.u8((options[member] as number | undefined) ?? 0)
}

const optionsByFirstByte = Array.from({ length: 256 }, (_, first) => (first === 0 ? noOptions : undefined))

export function readOptions(reader: Reader): QuorumOptions {
  const first = reader.u8()
  const known = optionsByFirstByte[first]
  if (known !== undefined) return known
  const options: Record<string, unknown> = {}
  for (const { member, codes, shift, mask } of inFirstByte) options[member] = at(codes, (first >> shift) & mask, reader)
  if ((first & flagBytes) === 0) return (optionsByFirstByte[first] = Object.freeze(options))
  for (const member of inBytes) options[member] = reader.u8() || undefined
  return options
}

const byte = { kind: 'whole', min: 0, max: 255 } as const

/** Whether a client's options have a wire form. The coordinator checks the numbers against the bucket. */
export function areOptions(options: unknown): options is QuorumOptions {
  if (options === noOptions) return true
  if (typeof options !== 'object' || options === null) return false
  return optionRows.every(({ member, type, wire }) => {
    const value = (options as QuorumOptions)[member]
    return value === undefined || fits(wire === 'byte' ? byte : type, value)
  })
}
