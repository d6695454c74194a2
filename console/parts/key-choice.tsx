import { useEffect, useState } from 'preact/hooks'
import { shownKey, textForGrants } from '../model/key-name.ts'
import { mayUse, type Rights } from '../model/rights.ts'
import { hashOfKey } from '../route.ts'
import { readKey } from '../store.ts'
import { Card } from './card.tsx'

interface ChoiceProps {
  readonly bucket: string
  /** The result of `linkedKeys`. */
  readonly keys: readonly string[]
  readonly rights: Rights
}

/** Follows a link that may mean two keys to the one that has a value. If that does not settle it, the user chooses. */
export function KeyChoice({ bucket, keys, rights }: ChoiceProps) {
  const [isInDoubt, setIsInDoubt] = useState(false)
  useEffect(() => {
    const requests = new AbortController()
    const { hash } = location
    // A read outside the user's grants would appear in the audit.
    const readable = keys.filter(key => mayUse(rights, 'reads', bucket, textForGrants(key)))
    void Promise.allSettled(readable.map(key => readKey(bucket, key, requests.signal))).then(reads => {
      if (requests.signal.aborted || location.hash !== hash) return
      const mayExist = reads.map(read => read.status === 'rejected' || read.value.values.length > 0)
      const meant = readable.filter((_, at) => mayExist[at])
      if (meant.length === 1) location.replace(hashOfKey(bucket, meant[0]!))
      else setIsInDoubt(true)
    })
    return () => requests.abort()
  }, [])
  if (!isInDoubt) return <p class="muted">Reading the value …</p>
  return (
    <Card title="Which key do you mean?">
      <p>This link does not specify whether the key is plain text or encoded as base64url.</p>
      <ul>
        {keys.map(key => (
          <li key={key}>
            <a class="key" href={hashOfKey(bucket, key)}>
              {shownKey(key)}
            </a>
          </li>
        ))}
      </ul>
    </Card>
  )
}
