import { useState } from 'preact/hooks'
import type { BusiestOfHosts } from '../../ops/busiest/busiest.ts'
import { encodedKey, keyText } from '../model/key-name.ts'
import { firstPlace, mayOperate, namedBuckets } from '../model/rights.ts'
import { KeyList } from '../parts/key-list.tsx'
import { KeyView } from '../parts/key-view.tsx'
import { busiestPath, busiestTimeoutMs } from '../paths.ts'
import { usePoll } from '../polling.ts'
import { useRights } from '../rights.ts'
import { go, hashOf, type Route } from '../route.ts'

const bucketsPath = 'api/v1/buckets?sizes=false'
const bucketsEveryMs = 30_000

/** Browses buckets and keys, and shows one key with all its values and replicas. */
export function DataPage({ route: { query } }: { readonly route: Route }) {
  const rights = useRights()
  const first = firstPlace(rights)
  const bucket = query.get('bucket') ?? first.bucket
  const prefix = query.get('prefix') ?? (query.has('bucket') ? '' : first.prefix)
  const key = query.get('key') ?? ''
  return (
    <>
      <h1>Data</h1>
      <SearchForm key={`${bucket} ${prefix} ${key}`} bucket={bucket} text={key === '' ? prefix : (keyText(key) ?? '')} />
      {rights === undefined ? null : key === '' ? (
        <KeyList key={`${bucket} ${prefix}`} bucket={bucket} prefix={prefix} />
      ) : (
        <KeyView key={`${bucket} ${key}`} bucket={bucket} name={key} />
      )}
    </>
  )
}

function SearchForm({ bucket, text }: { readonly bucket: string; readonly text: string }) {
  const rights = useRights()
  const isOperator = mayOperate(rights)
  const known = usePoll<{ readonly buckets: readonly string[] }>(isOperator ? bucketsPath : undefined, {
    everyMs: bucketsEveryMs
  })
  // Hosts list only buckets that have properties. Other buckets show up in the load figures if they receive requests.
  const { buckets = [] } =
    usePoll<BusiestOfHosts>(isOperator ? busiestPath : undefined, {
      everyMs: bucketsEveryMs,
      timeoutMs: busiestTimeoutMs
    }).value ?? {}
  const names = [bucket, ...namedBuckets(rights), ...(known.value?.buckets ?? []), ...buckets.map(({ bucket }) => bucket)]
  const [wanted, setWanted] = useState({ bucket, text })
  const chosen = wanted.bucket.trim() === '' ? firstPlace(rights).bucket : wanted.bucket.trim()
  const list = (event: Event): void => {
    event.preventDefault()
    go(hashOf('data', { bucket: chosen, prefix: wanted.text }))
  }
  return (
    <form class="search" onSubmit={list}>
      <label>
        Bucket
        <input
          list="buckets"
          value={wanted.bucket}
          onInput={event => setWanted({ ...wanted, bucket: event.currentTarget.value })}
        />
        <datalist id="buckets">
          {[...new Set(names)].map(name => (
            <option key={name} value={name} />
          ))}
        </datalist>
      </label>
      <label>
        Key, or its beginning
        <input
          value={wanted.text}
          autocapitalize="off"
          spellcheck={false}
          onInput={event => setWanted({ ...wanted, text: event.currentTarget.value })}
        />
      </label>
      <button>List keys</button>
      <button
        type="button"
        disabled={wanted.text === ''}
        onClick={() => go(hashOf('data', { bucket: chosen, key: encodedKey(wanted.text) }))}
      >
        Open this key
      </button>
    </form>
  )
}
