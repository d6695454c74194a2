import { chmod, readFile, stat, writeFile } from 'node:fs/promises'
import { printable, counted } from '../api/wording.ts'
import { addressOf, refTo, type Message, type ThreadAddress } from '../bus/bus.ts'
import { shownText } from '../deploy/inspection/shown-text.ts'
import { stateView } from '../runtime/inspection/state-view.ts'
import { readRecording, type Recording, UnusableRecording } from '../simulation/recording/recording-file.ts'
import { type Difference, Replay, type ReplayFigures, type ReplayObserver } from '../simulation/recording/replay.ts'
import { readSteps, type RecordedStep } from '../simulation/recording/step-reader.ts'
import { storeProgram } from '../simulation/recording/store-program.ts'
import { TraceLog } from '../simulation/trace-log.ts'
import { CommandFailure, painted, type Terminal } from './terminal.ts'
import { labelled, valueLines } from './text/wrapping.ts'

export interface ReplayFlags {
  readonly replay: string
  /** Seconds since the beginning of the recording. */
  readonly until?: number
  /** `NAME` or `THREAD.NAME`. */
  readonly actor?: string
  readonly trace?: string
  readonly json?: boolean
}

/** A difference or violation, with the time since the beginning of the recording. */
interface Found {
  readonly at_seconds: number
  readonly actor: string
  readonly during: string
  readonly text: string
}

const shownMax = 20

interface Outcome {
  readonly figures: ReplayFigures
  /** Only the first `shownMax` differences and violations are kept. */
  readonly differences: Found[]
  readonly violations: Found[]
  readonly states: Record<string, unknown>
  readonly trace: string[]
}

/**
 * Replays a recording against the actors of this build.
 * @throws {CommandFailure} the actors decide differently than in the recording, or violate an invariant
 */
export async function replayRecording(terminal: Terminal, flags: ReplayFlags): Promise<void> {
  const recording = await recordingIn(flags.replay)
  const outcome = outcomeOf(recording, flags)
  if (flags.trace !== undefined) {
    await writeFile(flags.trace, '', { mode: 0o600 })
    // The trace holds keys and values, and the file may already exist with other permissions.
    if ((await stat(flags.trace)).isFile()) await chmod(flags.trace, 0o600)
    await writeFile(flags.trace, `${outcome.trace.join('\n')}\n`)
  }
  const { figures, differences, violations, states } = outcome
  if (flags.json === true) {
    const { threads: _, ...info } = recording.info
    const first = { first_differences: differences, first_violations: violations }
    await terminal.output.write(`${JSON.stringify({ ...info, ...figures, ...first, states })}\n`)
  } else await terminal.output.write(textOf(terminal, recording, outcome, flags))
  if (figures.differences + figures.violations > 0)
    throw new CommandFailure(`${counted(figures.violations, 'violation')}, ${counted(figures.differences, 'difference')}`)
}

async function recordingIn(file: string): Promise<Recording> {
  try {
    return readRecording(await readFile(file))
  } catch (error) {
    if (error instanceof UnusableRecording) throw new CommandFailure(`${file} cannot be replayed: ${error.message}`)
    throw new CommandFailure(`${file} cannot be read: ${(error as Error).message}`)
  }
}

function outcomeOf({ info, threads }: Recording, { until = Number.POSITIVE_INFINITY, actor, trace }: ReplayFlags): Outcome {
  const figures: ReplayFigures = { steps: 0, skipped: 0, differences: 0, crashes: 0, violations: 0 }
  const outcome: Outcome = { figures, differences: [], violations: [], states: {}, trace: [] }
  for (const { name: thread, reader } of threads) {
    let beganMs: number | undefined
    const since = (atMs: number): number => atMs - (beganMs ?? atMs)
    const found = ({ atMs, actor: name, during, text }: Difference): Found => ({
      at_seconds: Math.round(since(atMs)) / 1_000,
      actor: `${thread}.${name}`,
      during,
      text
    })
    const note = (list: Found[]) => (one: Difference) => void (list.length < shownMax && list.push(found(one)))
    const replay = new Replay(storeProgram(), {
      onDifference: note(outcome.differences),
      onViolation: note(outcome.violations),
      ...(trace === undefined ? {} : traced(`${info.host}.${thread}` as ThreadAddress, since, line => outcome.trace.push(line)))
    })
    for (const step of readSteps(reader)) {
      beganMs ??= step.atMs
      if (step.atMs - beganMs > until * 1_000) break
      if (isWanted(thread, step, actor)) replay.run(step)
    }
    for (const name of Object.keys(figures) as (keyof ReplayFigures)[]) figures[name] += replay.figures[name]
    for (const { name, state, summary } of replay.actors())
      outcome.states[`${thread}.${name}`] = actor === undefined && summary !== null ? summary : stateView(state, shownText)
  }
  if (figures.steps === 0 && actor !== undefined)
    throw new CommandFailure(`the recording has no actor ${printable(actor)}: leave out --actor to list the recorded actors`)
  return outcome
}

function isWanted(thread: string, { actor: name }: RecordedStep, wanted: string | undefined): boolean {
  return wanted === undefined || wanted === name || wanted === `${thread}.${name}`
}

/** Traces every message that an actor receives or sends. @param since converts to time since the recording began */
function traced(
  thread: ThreadAddress,
  since: (atMs: number) => number,
  write: (line: string) => void
): Pick<ReplayObserver, 'onStep' | 'onSent'> {
  const log = new TraceLog(write)
  return {
    onStep: ({ atMs, actor, head, content }, during) => {
      const to = refTo(addressOf(thread, actor))
      const message = head.what === 'receive' ? (content as Message) : { kind: during }
      const correlation = 'correlation' in head ? head.correlation : 0
      log.onMessage({ atMs: since(atMs), from: undefined, to: { ...to, correlation }, message, isArrival: true })
    },
    onSent: ({ atMs, actor }, { to, message }) =>
      log.onMessage({ atMs: since(atMs), from: addressOf(thread, actor), to, message, isArrival: false })
  }
}

function textOf({ output }: Terminal, { info }: Recording, outcome: Outcome, { until, actor }: ReplayFlags): string {
  const { figures, differences, violations, states } = outcome
  const { steps, skipped } = figures
  const lines = [
    `${painted(output, 'bold', info.host)}, release ${info.release}, ${info.began}, ${info.seconds} s: ${info.ended}`,
    `${counted(steps, 'step')} of ${counted(Object.keys(states).length, 'actor')}${skipped === 0 ? '' : `, ${skipped} skipped because the actor’s state was no longer known`}`
  ]
  const list = (title: string, found: readonly Found[], count: number): void => {
    if (count === 0) return
    lines.push('', painted(output, 'red', `${title}: ${count}`))
    for (const { at_seconds: at, actor: name, during, text } of found)
      lines.push(labelled(output, '  ', `${at.toFixed(3)} s ${name}, ${printable(during)}: ${printable(text)}`))
    if (count > found.length) lines.push(`  and ${count - found.length} more`)
  }
  list('Violations', violations, figures.violations)
  list('Differences from the recording', differences, figures.differences)
  if (figures.differences === 0) lines.push('All actors behaved as they did on the host.')
  if (until !== undefined || actor !== undefined) lines.push('', 'States at the end', ...valueLines(states, '  '))
  return `${lines.join('\n')}\n`
}
