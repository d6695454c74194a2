import { useEffect, useState } from 'preact/hooks'
import { bytesText } from '../../api/wording.ts'
import { keyText, shownKey } from '../model/key-name.ts'
import { mayOperate, mayUse } from '../model/rights.ts'
import { type StoredKey, type StoredValue, hexText, textOf } from '../model/stored-value.ts'
import { counted, oneLine, durationText, visible } from '../model/text.ts'
import { refresh } from '../polling.ts'
import { messageOf } from '../requests.ts'
import { useRights } from '../rights.ts'
import { deleteKey, explainPath, readKey, setKey, writeKey } from '../store.ts'
import { ConfirmButton } from './confirm-button.tsx'
import { Failure } from './notes.tsx'
import { ReplicaTable } from './replica-table.tsx'
import { ValueEditor } from './value-editor.tsx'

/** Long values are truncated until the user expands them. */
const charactersMax = 4_000
const hexBytesMax = 512

/** Shows a stored value as text if possible, otherwise as a hex dump of its first bytes. */
function ValueText({ value }: { readonly value: StoredValue }) {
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

interface KeyProps {
  readonly bucket: string
  /** The key, in base64url. */
  readonly name: string
}

/** One key: its values, which can be edited or resolved, and what each replica holds. */
export function KeyView({ bucket, name }: KeyProps) {
  const [stored, setStored] = useState<StoredKey | undefined>()
  const [failure, setFailure] = useState<string | undefined>()
  const [attempt, setAttempt] = useState(0)
  const rights = useRights()
  const mayWrite = mayUse(rights, 'writes', bucket, keyText(name) ?? '')
  useEffect(() => {
    const request = new AbortController()
    readKey(bucket, name, request.signal).then(
      read => {
        setFailure(undefined)
        setStored(read)
      },
      error => {
        if (!request.signal.aborted) setFailure(messageOf(error))
      }
    )
    refresh(explainPath(bucket, name))
    return () => request.abort()
  }, [bucket, name, attempt])
  const reload = (): void => setAttempt(attempt + 1)
  const store = async (value: StoredValue): Promise<void> => {
    // A merge must not replace a value that the page has not shown.
    const write = (stored?.values.length ?? 0) > 1 ? writeKey : setKey
    await write(bucket, name, stored?.context ?? '', value)
    reload()
  }
  return (
    <>
      <h2 class="key">{shownKey(name)}</h2>
      <p class="muted">
        in bucket {oneLine(bucket, 64)}{' '}
        <button type="button" class="link" onClick={reload}>
          Read again
        </button>
      </p>
      <Failure text={failure === undefined ? undefined : `Can’t read this key: ${failure}.`} />
      {stored === undefined && failure === undefined && <p class="muted">Reading the value …</p>}
      {stored !== undefined && (
        // A new context means that the values have changed: an editor must not keep the text that belongs to the old ones.
        <Values key={stored.context} stored={stored} store={mayWrite ? store : undefined}>
          <ConfirmButton
            label="Delete the key"
            isAboutData
            act={async () => {
              await deleteKey(bucket, name, stored.context)
              reload()
            }}
          >
            <p>This deletes {counted(stored.values.length, 'value')} of the key on all replicas. It cannot be undone.</p>
          </ConfirmButton>
        </Values>
      )}
      {mayOperate(rights) && <ReplicaTable path={explainPath(bucket, name)} />}
    </>
  )
}

interface ValuesProps {
  readonly stored: StoredKey
  /** Undefined if the user may only read. */
  readonly store: ((value: StoredValue) => Promise<void>) | undefined
  readonly children: preact.ComponentChildren
}

function Values({ stored: { values }, store, children }: ValuesProps) {
  const [newest] = values
  if (newest === undefined)
    return (
      <>
        <p>This key has no value.</p>
        {store && (
          <ValueEditor label="Store a value" like={{ bytes: new Uint8Array(), contentType: 'application/json' }} store={store} />
        )}
      </>
    )
  if (values.length === 1)
    return (
      <>
        <ValueText value={newest} />
        {store && (
          <ValueEditor label="Edit" like={newest} store={store}>
            {children}
          </ValueEditor>
        )}
      </>
    )
  return (
    <>
      <div class="panel warn">
        <p>
          <strong>This key has {values.length} values</strong>, because clients wrote it at the same time, or put it without the
          context of a read. None of them is lost.{' '}
          {store ? 'Keep one, or store a merged value.' : 'A user who may write can settle it.'}
        </p>
      </div>
      <div class="siblings">
        {values.map((value, index) => (
          <section key={index} aria-label={`Value ${index + 1}`}>
            <h3>
              Value {index + 1} of {values.length}
              {index === 0 ? ', the newest' : ''}
            </h3>
            <ValueText value={value} />
            {store && (
              <ConfirmButton label="Keep this one" isAboutData act={() => store(value)}>
                <p>
                  Value {index + 1} replaces {values.length === 2 ? 'the other one' : `the other ${values.length - 1}`}, on all
                  replicas.
                </p>
              </ConfirmButton>
            )}
          </section>
        ))}
      </div>
      {store && (
        <ValueEditor label="Merge" isMerge like={newest} store={store}>
          {children}
        </ValueEditor>
      )}
    </>
  )
}
