import { useState } from 'preact/hooks'
import type { WatchedMessage, WatchShown } from '../../runtime/inspection/message-watch.ts'
import { counted, grouped, oneLine } from '../model/text.ts'
import { actorPath } from '../paths.ts'
import { refresh, usePoll } from '../polling.ts'
import { messageOf, post } from '../requests.ts'
import { Card } from './card.tsx'
import { Failure } from './notes.tsx'
import { Table } from './table.tsx'

const lookMs = 1_000
const watchSeconds = 10

/** Watches the messages of one actor when the user asks for it. */
export function MessageView({ host, actor }: { readonly host: string; readonly actor: string }) {
  const [isWatched, setWatched] = useState(false)
  const [failure, setFailure] = useState<string | undefined>()
  const path = actorPath(host, actor, '/watch')
  const { value } = usePoll<WatchShown>(isWatched ? path : undefined, { everyMs: lookMs })
  const begin = async (): Promise<void> => {
    try {
      await post(`${path}&seconds=${watchSeconds}`)
      setFailure(undefined)
    } catch (error) {
      setFailure(messageOf(error))
    }
    setWatched(true)
    refresh(path)
  }
  const isRunning = value?.state === 'running'
  return (
    <Card title="Messages">
      <p class="buttons">
        <button type="button" disabled={isRunning} onClick={() => void begin()}>
          {isRunning ? `Watching for ${Math.ceil(value.left_ms / 1_000)} s more …` : `Watch for ${watchSeconds} s`}
        </button>
      </p>
      <Failure text={isRunning ? undefined : failure} />
      {value !== undefined && <Watched watch={value} />}
    </Card>
  )
}

function Watched({ watch: { handled, kinds, messages } }: { readonly watch: WatchShown }) {
  if (handled === 0) return <p class="muted">It has not handled any messages yet.</p>
  return (
    <>
      <Table columns={['Kind', ['Messages', 'number'], ['Bytes', 'wide number'], ['Took', 'number'], ['Slowest', 'wide number']]}>
        {kinds.map(({ kind, messages: count, bytes, took_ms, slowest_ms }) => (
          <tr key={kind}>
            <th scope="row">{oneLine(kind, 60)}</th>
            <td class="number">{grouped(count)}</td>
            <td class="wide number">{grouped(bytes)}</td>
            <td class="number">{msText(took_ms)}</td>
            <td class="wide number">{msText(slowest_ms)}</td>
          </tr>
        ))}
      </Table>
      <details>
        <summary>The first {counted(messages.length, 'message')}</summary>
        <MessageTable messages={messages} />
      </details>
    </>
  )
}

function MessageTable({ messages }: { readonly messages: readonly WatchedMessage[] }) {
  return (
    <Table columns={['After', 'Message', ['Bytes', 'wide number'], ['Waited', 'wide number'], ['Took', 'number']]}>
      {messages.map(({ number, at_ms, kind, from, bytes, waited_ms, took_ms, crashed }) => (
        <tr key={number}>
          <td>{msText(at_ms)}</td>
          <th scope="row">
            {oneLine(kind, 60)}
            {crashed && ' (crashed)'}
            {from !== null && <small>from {oneLine(from, 130)}</small>}
          </th>
          <td class="wide number">{grouped(bytes)}</td>
          <td class="wide number">{waited_ms === null ? '' : msText(waited_ms)}</td>
          <td class="number">{msText(took_ms)}</td>
        </tr>
      ))}
    </Table>
  )
}

function msText(ms: number): string {
  return `${ms < 10 ? ms.toFixed(2) : grouped(ms)} ms`
}
