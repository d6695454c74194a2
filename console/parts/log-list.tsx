import type { LogLineShown } from '../../ops/log/log.ts'
import { fieldsText } from '../../ops/log/fields-text.ts'
import { badgeOf } from '../model/log-words.ts'
import { oneLine, timeText, visible } from '../model/text.ts'
import { hostNow } from '../requests.ts'
import { Badge } from './notes.tsx'

const textMax = 2_000
const fieldsMax = 4_000
/** Fields of this length or more, such as a stack trace, are collapsed. */
const foldedFrom = 300

export function LogList({ lines }: { readonly lines: readonly LogLineShown[] }) {
  const nowMs = hostNow()
  return (
    <ol class="log">
      {lines.map(line => (
        <li key={`${line.host} ${line.id}`}>
          <time dateTime={line.at}>{timeText(Date.parse(line.at), nowMs)}</time>
          <Badge level={badgeOf[line.level]}>{line.level}</Badge>
          <span class="source">
            {oneLine(line.host, 64)} <span class="muted">{line.part}</span>
          </span>
          <div>
            {oneLine(line.text, textMax)}
            <Fields line={line} />
          </div>
        </li>
      ))}
    </ol>
  )
}

function Fields({ line: { request, fields } }: { readonly line: LogLineShown }) {
  const text = fieldsText(request === null ? fields : { request, ...fields })
  if (text === '') return null
  if (text.length < foldedFrom) return <small>{oneLine(text, fieldsMax)}</small>
  return (
    <details>
      <summary>{oneLine(text, foldedFrom / 2)}</summary>
      <pre class="value">{visible(text.slice(0, fieldsMax))}</pre>
    </details>
  )
}
