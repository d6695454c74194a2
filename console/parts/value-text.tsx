import { useState } from 'preact/hooks'
import { bytesText } from '../../api/wording.ts'
import { hexText, type StoredValue, textOf } from '../model/stored-value.ts'
import { durationText, oneLine, visible } from '../model/text.ts'

/** Long values are truncated until the user expands them. */
const charactersMax = 4_000
const hexBytesMax = 512

/** Shows a stored value as text if possible, otherwise as a hex dump of its first bytes. */
export function ValueText({ value }: { readonly value: StoredValue }) {
  const [showsAll, setShowsAll] = useState(false)
  const text = textOf(value)?.text
  const shown = text === undefined ? hexText(value.bytes, hexBytesMax) : visible(showsAll ? text : text.slice(0, charactersMax))
  const size = `${bytesText(value.bytes.length)} of ${oneLine(value.contentType === '' ? 'bytes' : value.contentType, 80)}`
  const { expiresMs = 0 } = value
  const isCut = text === undefined ? value.bytes.length > hexBytesMax : !showsAll && text.length > charactersMax
  return (
    <>
      <pre class={text === undefined ? 'value hex' : 'value'}>{shown === '' ? ' ' : shown}</pre>
      <p class="muted">
        {size}
        {expiresMs > 0 && `, expires in ${durationText(expiresMs - Date.now())}`}
        {isCut && text === undefined ? `; the first ${hexBytesMax} bytes are shown` : ''}
        {isCut && text !== undefined && (
          <>
            ; only its beginning is shown{' '}
            <button type="button" class="link" onClick={() => setShowsAll(true)}>
              Show all
            </button>
          </>
        )}
      </p>
    </>
  )
}
