import { useEffect, useState } from 'preact/hooks'
import { encodedKey, shownKey } from '../model/key-name.ts'
import { counted, oneLine } from '../model/text.ts'
import { messageOf } from '../requests.ts'
import { hashOf } from '../route.ts'
import { listKeys, type KeysShown } from '../store.ts'
import { Failure } from './notes.tsx'

/** The keys of a bucket, page by page. Each page replaces the one before, so that long lists stay fast. */
export function KeyList({ bucket, prefix }: { readonly bucket: string; readonly prefix: string }) {
  const [cursor, setCursor] = useState('')
  const [page, setPage] = useState<KeysShown | undefined>()
  const [failure, setFailure] = useState<string | undefined>()
  const [attempt, setAttempt] = useState(0)
  useEffect(() => {
    const request = new AbortController()
    setFailure(undefined)
    listKeys(bucket, encodedKey(prefix), cursor, request.signal).then(setPage, error => {
      if (!request.signal.aborted) setFailure(messageOf(error))
    })
    return () => request.abort()
  }, [bucket, prefix, cursor, attempt])
  if (failure !== undefined)
    return (
      <>
        <Failure text={`Can’t list the keys: ${failure}.`} />
        <button type="button" onClick={() => setAttempt(attempt + 1)}>
          Try again
        </button>
      </>
    )
  if (page === undefined) return <p class="muted">Reading keys …</p>
  const next = page.cursor
  return (
    <section aria-label="Keys">
      <p class="muted">{headlineOf(page, bucket, prefix, cursor !== '')}</p>
      <ul class="keys">
        {page.keys.map(key => (
          <li key={key}>
            <a href={hashOf('data', { bucket, key })}>{shownKey(key)}</a>
          </li>
        ))}
      </ul>
      <p class="buttons">
        {next !== null && (
          <button type="button" onClick={() => setCursor(next)}>
            Next keys
          </button>
        )}
        {cursor !== '' && (
          <button type="button" onClick={() => setCursor('')}>
            First keys
          </button>
        )}
      </p>
    </section>
  )
}

function headlineOf({ keys, cursor, coverage }: KeysShown, bucket: string, prefix: string, isLaterPage: boolean): string {
  const where = `in bucket ${oneLine(bucket, 64)}${prefix === '' ? '' : ` that begin with ${oneLine(prefix, 60)}`}`
  const gap = coverage < 1 ? ` ${Math.ceil(100 * (1 - coverage))} % of the partitions did not answer, so keys are missing.` : ''
  if (keys.length === 0 && cursor === null && !isLaterPage) return `There are no keys ${where}.${gap}`
  return `${counted(keys.length, 'key')} ${where}${cursor === null ? '' : ', and there are more'}.${gap}`
}
