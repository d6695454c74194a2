import { Readable } from 'node:stream'
import { until } from './interruption.ts'
import { CommandFailure, type Terminal } from './terminal.ts'

/** How long to wait for a confirmation if no person sees the question. */
const unseenMsMax = 2_000

/** @throws {CommandFailure} the answer is not yes */
export async function confirm({ input, errors }: Terminal, question: string, refusal: string): Promise<void> {
  await errors.write(`${question} [y/N] `)
  let answer = ''
  for await (const chunk of errors.columns > 0 ? input : until(AbortSignal.timeout(unseenMsMax), input)) {
    answer = Buffer.from(chunk).toString('utf8', 0, 64)
    break
  }
  // An input that is still read would keep the process running.
  if (input instanceof Readable) input.destroy()
  if (errors.columns === 0) await errors.write('\n')
  if (!/^y(?:es)?$/i.test(answer.trim())) throw new CommandFailure(`${refusal}: answer y, or add --yes`)
}
