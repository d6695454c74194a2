import { useEffect, useRef, useState } from 'preact/hooks'
import { type StoredValue, textOf, valueFrom } from '../model/stored-value.ts'
import { ConfirmButton } from './confirm-button.tsx'
import { Failure } from './notes.tsx'

interface EditorProps {
  /** Text of the button that opens the editor. */
  readonly label: string
  /** The initial value. The new value keeps its content type. */
  readonly like: StoredValue
  /** Whether the new value replaces only the values that the page shows. */
  readonly isMerge?: boolean
  readonly store: (value: StoredValue) => Promise<void>
}

/** Edits a value as text. */
export function ValueEditor({ label, like, isMerge = false, store }: EditorProps) {
  const [text, setText] = useState<string | undefined>()
  const field = useRef<HTMLTextAreaElement>(null)
  const isOpen = text !== undefined
  useEffect(() => {
    if (isOpen) field.current?.focus()
  }, [isOpen])
  const begin = textOf(like)?.text ?? (like.bytes.length === 0 ? '' : undefined)
  if (begin === undefined) return null
  if (text === undefined)
    return (
      <p class="buttons">
        <button type="button" onClick={() => setText(begin)}>
          {label}
        </button>
      </p>
    )
  const value = valueFrom(text, like)
  return (
    <div class="editor">
      <label>
        New value, {like.contentType}
        <textarea
          rows={Math.min(24, text.split('\n').length + 2)}
          spellcheck={false}
          ref={field}
          value={text}
          onInput={event => setText(event.currentTarget.value)}
        />
      </label>
      {begin.includes('\r') && <p class="muted">Browsers convert all line endings to a single line feed (LF).</p>}
      <Failure text={typeof value === 'string' && text !== '' ? value : undefined} />
      <p class="buttons">
        <ConfirmButton
          label="Store"
          isPrimary
          isAboutData
          isDisabled={typeof value === 'string'}
          act={async () => {
            if (typeof value !== 'string') await store(value)
          }}
        >
          <p>
            {isMerge
              ? 'The new value replaces what this page shows. If another client has written in the meantime, both values are kept.'
              : 'The new value replaces whatever the key holds, even if another client has written in the meantime.'}
          </p>
        </ConfirmButton>
        <button type="button" onClick={() => setText(undefined)}>
          Cancel
        </button>
      </p>
    </div>
  )
}
