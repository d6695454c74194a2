import { type Command, InvalidArgumentError, Option } from 'commander'
import { bytesText, printable, counted } from '../../api/wording.ts'
import { limits } from '../../model/limits.ts'
import { recordingDefaults } from '../../ops/actors/actor-operations.ts'
import type { RecordingShown } from '../../ops/actors/recording.ts'
import { shaped } from '../../ops/reply-shape.ts'
import { pause } from '../../runtime/time/clock.ts'
import type { Cluster } from '../connection/cluster.ts'
import { downloadFile } from '../connection/downloaded-file.ts'
import { interruptible } from '../interruption.ts'
import { wholeOption, withCluster, type AdminFlags, addAdminOptions } from '../options.ts'
import type { Terminal } from '../terminal.ts'
import { startProgress } from '../text/progress.ts'
import { jsonLine } from '../text/silent-host.ts'
import { labelled } from '../text/wrapping.ts'

interface Flags extends AdminFlags {
  readonly host: string
  /** The duration given with `--minutes`, converted to seconds. */
  readonly minutes: number
  readonly output: string
  readonly actors?: string
  readonly megabytes: number
}

const lookMs = 1_000
const mebibyte = 1024 * 1024

export const notes = `
A recording lasts at most 60 minutes; interrupt the command to end it earlier. Protect the file as you would a backup. --json
prints {host, file, bytes, actors, ended}.`

export function define(command: Command, terminal: Terminal): void {
  command
    .description(
      'Record the messages that a host’s actors receive, so that you can replay them with carillon simulate --replay. The file contains keys and values. The actors restart when the recording begins and when it ends.'
    )
    .requiredOption('--host <NAME>', 'the host to record')
    .addOption(
      new Option('--minutes <M>', 'how long to record, in minutes; recording ends earlier if it reaches its size limit')
        .default(recordingDefaults.seconds, String(recordingDefaults.seconds / 60))
        .argParser(secondsOf)
    )
    .requiredOption('--output <FILE>', 'write the recording to this file, which only you can read')
    .option(
      '--actors <NAMES>',
      'comma-separated actors to record; a name such as vnode-* matches by prefix (default: all except the vnodes)'
    )
    .addOption(
      wholeOption(
        '--megabytes <N>',
        'maximum size of the recording in the host’s memory, in MiB',
        1,
        limits.recordingBytesMax / mebibyte
      ).default(recordingDefaults.megabytes)
    )
  addAdminOptions(command).action((flags: Flags) =>
    withCluster(terminal, flags, async cluster => {
      const recording = await runRecording(terminal, cluster, flags)
      const { host, id, actors, ended } = recording
      const { output: path, timeout: timeoutMs } = flags
      const bytes = await downloadFile(cluster, { request: 'recording-piece', host, id, path, isPrivate: true, timeoutMs })
      // Otherwise the recording would stay in the host's memory for several minutes.
      await cluster.admin('recording-end', { host, discard: true }, flags.timeout)
      if (flags.json === true) return terminal.output.write(jsonLine(cluster, { host, file: path, bytes, actors, ended }))
      const text = `${counted(bytes, 'byte')} of ${counted(actors.length, 'actor')} in ${path}: ${printable(ended)}. Replay it with: carillon simulate --replay ${path}`
      return terminal.output.write(`${labelled(terminal.output, '', text)}\n`)
    })
  )
}

/** Records until the time is up, or the command is interrupted. */
async function runRecording(terminal: Terminal, cluster: Cluster, flags: Flags): Promise<RecordingShown> {
  const { host, minutes: seconds, megabytes, actors, timeout } = flags
  const order = { host, seconds, megabytes, ...(actors === undefined ? {} : { actors }) }
  const shownOf = (reply: unknown): RecordingShown => shaped<RecordingShown>(reply, 'file_bytes', 'recording')
  let shown = shownOf(await cluster.admin('recording-begin', order, Math.max(timeout, limits.requestTimeoutMsDefault * 5)))
  const { length } = shown.actors
  const progress = await startProgress(terminal, 'recording', seconds, () => ({
    doneUnits: seconds - shown.left_ms / 1_000,
    text: `${counted(length, 'actor')}, ${bytesText(shown.bytes)}`
  }))
  try {
    await interruptible(terminal, async signal => {
      while (shown.state === 'running') {
        if (signal.aborted) shown = shownOf(await cluster.admin('recording-end', { host }, timeout))
        else {
          await pause(terminal.clock, Math.min(lookMs, Math.max(shown.left_ms, 100)), signal)
          shown = shownOf(await cluster.admin('recording', { host }, timeout))
        }
      }
    })
  } finally {
    await progress.end()
  }
  return shown
}

function secondsOf(text: string): number {
  const seconds = /^[0-9]*\.?[0-9]+$/.test(text) ? Math.round(Number(text) * 60) : 0
  if (seconds >= 1 && seconds <= limits.recordingSecondsMax) return seconds
  throw new InvalidArgumentError(`Expected minutes, from 0.02 to ${limits.recordingSecondsMax / 60}.`)
}
