import { useEffect, useMemo, useState } from 'preact/hooks'
import { bytesText } from '../../api/wording.ts'
import { type BucketType, isMergeable } from '../../model/mergeable/bucket-type.ts'
import { wireOfEnvelopes } from '../../model/wire-version.ts'
import type { ClusterShown } from '../../ops/cluster/cluster.ts'
import { jsonFault } from '../model/json-layout.ts'
import { openEnvelope } from '../model/key-jobs.ts'
import { keyText, shownKey, textForGrants } from '../model/key-name.ts'
import { mayOperate, mayUse } from '../model/rights.ts'
import { differenceOf, hexText, type StoredKey, type StoredValue, textOf } from '../model/stored-value.ts'
import { counted, durationText, oneLine, timeText, visible } from '../model/text.ts'
import { clusterPath } from '../paths.ts'
import { refresh, usePoll } from '../polling.ts'
import { hostNow, messageOf } from '../requests.ts'
import { useRights } from '../rights.ts'
import { deleteKey, explainPath, operate, readKey, setKey, writeKey } from '../store.ts'
import { Card, Empty } from './card.tsx'
import { ConfirmButton } from './confirm-button.tsx'
import { HostName } from './host-name.tsx'
import { JobCard } from './job-card.tsx'
import { Failure } from './notes.tsx'
import { ReplicaTable } from './replica-table.tsx'
import { TypedValue } from './typed-value.tsx'
import { ValueEditor } from './value-editor.tsx'

/** Long values are truncated until the user expands them. */
const charactersMax = 4_000
const hexBytesMax = 512
/** How long a browser may take to begin a download. */
const downloadMsMax = 60_000

const wholeText = (value: StoredValue): string => textOf(value)?.text ?? hexText(value.bytes, hexBytesMax)

interface ValueProps {
  readonly value: StoredValue
  /** The key, in base64url. */
  readonly name: string
  /** A sibling to compare the value with, and its number. */
  readonly other?: readonly [value: StoredValue, number: number]
}

/** Shows a stored value as text if possible, otherwise as a hex dump of its first bytes. */
function ValueText({ value, name, other }: ValueProps) {
  const [showsAll, setShowsAll] = useState(false)
  const [isText, text] = useMemo(() => [textOf(value) !== undefined, wholeText(value)] as const, [value])
  const [sibling, number] = other ?? []
  const difference = useMemo(() => sibling && differenceOf(text, wholeText(sibling)), [text, sibling])
  const shown = visible(showsAll ? text : text.slice(0, charactersMax)) || ' '
  const isCut = isText ? !showsAll && text.length > charactersMax : value.bytes.length > hexBytesMax
  const { added, missing = 0 } = difference ?? {}
  return (
    <>
      <pre class={isText ? 'value' : 'value hex'}>
        {added === undefined
          ? shown
          : shown.split('\n').map((line, at) =>
              added.has(at) ? (
                <ins key={at}>
                  {line}
                  {'\n'}
                </ins>
              ) : (
                `${line}\n`
              )
            )}
      </pre>
      {sibling !== undefined && added !== undefined && (
        <p>
          {added.size + missing > 0
            ? `Compared with value ${number}: ${counted(added.size, 'line')} added, ${missing} removed.`
            : String(value.bytes) === String(sibling.bytes)
              ? `Has the same bytes as value ${number}.`
              : `Differs from value ${number}, but the differences cannot be highlighted.`}
        </p>
      )}
      <Facts value={value} name={name}>
        {isCut && !isText && `; the first ${hexBytesMax} bytes are shown`}
        {isCut && isText && (
          <>
            ; only its beginning is shown{' '}
            <button type="button" class="link" onClick={() => setShowsAll(true)}>
              Show all
            </button>
          </>
        )}
      </Facts>
    </>
  )
}

function Facts({ value, name, children }: ValueProps & { readonly children?: preact.ComponentChildren }) {
  const { bytes, contentType, expiresMs = 0 } = value
  const download = (): void => {
    // Without its own type, a stored page cannot run on this origin.
    const href = URL.createObjectURL(new Blob([bytes], { type: 'application/octet-stream' }))
    const file = (keyText(name) ?? name).replaceAll(/[^\p{L}\p{N}._-]/gu, '_').slice(-100)
    Object.assign(document.createElement('a'), { href, download: file }).click()
    setTimeout(() => URL.revokeObjectURL(href), downloadMsMax)
  }
  return (
    <p class="muted">
      {bytesText(bytes.length)} of {oneLine(contentType || 'bytes', 80)}
      {expiresMs > 0 && `, expires in ${durationText(expiresMs - Date.now())}`}
      {children} ·{' '}
      <button type="button" class="link" onClick={download}>
        Download
      </button>
    </p>
  )
}

function Writer({ value: { written } }: { readonly value: StoredValue }) {
  const hosts = usePoll<ClusterShown>(clusterPath).value?.hosts
  if (written === undefined || hosts === undefined) return null
  const host = hosts.find(({ uid }) => uid === written.uid)
  const milliseconds = String(written.atMs % 1_000).padStart(3, '0')
  return (
    <p class="muted">
      Written through {host === undefined ? 'a former host' : <HostName name={host.name} />} at{' '}
      {timeText(written.atMs, hostNow())}.{milliseconds}
    </p>
  )
}

interface KeyProps {
  readonly bucket: string
  /** The key, in base64url. */
  readonly name: string
  readonly type: BucketType
  readonly hasJobs: boolean
}

function useStoredKey(bucket: string, name: string) {
  const [stored, setStored] = useState<StoredKey | undefined>()
  const [failure, setFailure] = useState<string | undefined>()
  const [attempt, setAttempt] = useState(0)
  useEffect(() => {
    const request = new AbortController()
    readKey(bucket, name, request.signal).then(
      read => {
        setFailure(undefined)
        setStored(read)
      },
      error => {
        if (request.signal.aborted) return
        setFailure(messageOf(error))
        // The key may have a value by now.
        setStored(before => (before?.values.length === 0 ? undefined : before))
      }
    )
    refresh(explainPath(bucket, name))
    return () => request.abort()
  }, [bucket, name, attempt])
  const reload = (): void => setAttempt(count => count + 1)
  return { stored, failure, reload }
}

/** One key: its values, which can be edited or resolved, its jobs, and what each replica holds. */
export function KeyView({ bucket, name, type, hasJobs }: KeyProps) {
  const { stored, failure, reload } = useStoredKey(bucket, name)
  const rights = useRights()
  const mayWrite = mayUse(rights, 'writes', bucket, textForGrants(name))
  const wire = usePoll<ClusterShown>(clusterPath).value?.wire ?? 0
  // Hosts of earlier releases would drop the key's jobs.
  const mayEdit = mayWrite && (!hasJobs || wire >= wireOfEnvelopes)
  const opened = useMemo(
    () => (hasJobs && stored?.values.length === 1 ? openEnvelope(stored.values[0]!) : undefined),
    [hasJobs, stored]
  )
  const { values = [], context = '' } = stored ?? {}
  const change = (member: string): Promise<void> => operate(bucket, name, member, values[0]?.expiresMs).finally(reload)
  const store = async (value: StoredValue): Promise<void> => {
    if (type === 'register') return change(`"set":${new TextDecoder().decode(value.bytes)}`)
    // A merge must not replace a value that the page has not shown.
    await (values.length > 1 ? writeKey : setKey)(bucket, name, context, value)
    reload()
  }
  const actions = (
    <span class="actions">
      <button type="button" class="link" onClick={reload}>
        Refresh
      </button>
      {mayWrite && values.length > 0 && (
        <ConfirmButton label="Delete the key" isDanger isAboutData act={() => deleteKey(bucket, name, context).then(reload)}>
          <p>
            This deletes {counted(values.length, 'value')} of the key{hasJobs && ' and its jobs'} on all replicas. It cannot be
            undone.
          </p>
        </ConfirmButton>
      )}
    </span>
  )
  const text = values[0] && textOf(values[0])?.text
  // Just after a change of the bucket's type, the value may not fit the type that this page knows.
  const fits = values.length === 0 || (values.length === 1 && jsonFault(text ?? '') === undefined)
  return (
    <>
      <div class={opened && 'pair'}>
        <Card title={<span class="key">{shownKey(name)}</span>} actions={actions}>
          <Failure text={failure === undefined ? undefined : `Can’t read this key: ${failure}.`} />
          {stored === undefined ? (
            failure === undefined && <p class="muted">Reading the value …</p>
          ) : isMergeable(type) && type !== 'register' && fits ? (
            <>
              <TypedValue
                key={type}
                type={type}
                value={text === undefined ? text : JSON.parse(text)}
                operate={mayWrite ? change : undefined}
              />
              {values[0] && <Facts value={values[0]} name={name} />}
            </>
          ) : (
            // A new context means that the values have changed: an editor must not keep the text that belongs to the old ones.
            <Values key={context} values={opened?.values ?? values} name={name} store={mayEdit ? store : undefined} />
          )}
        </Card>
        {opened && <JobCard bucket={bucket} name={name} record={opened.record} reload={reload} />}
      </div>
      {mayOperate(rights) && <ReplicaTable path={explainPath(bucket, name)} hasSiblings={type === 'plain'} />}
    </>
  )
}

interface ValuesProps {
  readonly values: readonly StoredValue[]
  readonly name: string
  /** Undefined if the user may only read. */
  readonly store: ((value: StoredValue) => Promise<void>) | undefined
}

function Values({ values, name, store }: ValuesProps) {
  const [newest, second] = values
  if (newest === undefined)
    return (
      <>
        <Empty title="This key has no value." />
        {store && (
          <ValueEditor label="Store a value" like={{ bytes: new Uint8Array(), contentType: 'application/json' }} store={store} />
        )}
      </>
    )
  if (second === undefined)
    return (
      <>
        <ValueText value={newest} name={name} />
        {store && <ValueEditor label="Edit" like={newest} store={store} />}
      </>
    )
  return (
    <>
      <p class="problem warn">
        <strong>This key has {values.length} values</strong> (siblings), because clients wrote it at the same time, or wrote it
        without the context from a read. None of them is lost.{' '}
        {store ? 'Keep one, or store a merged value.' : 'A user with write access can resolve them.'}
      </p>
      <div class="siblings">
        {values.map((value, index) => (
          <section key={index} aria-label={`Value ${index + 1}`}>
            <h3>
              Value {index + 1} of {values.length}
              {index === 0 ? ', the newest' : ''}
            </h3>
            <Writer value={value} />
            <ValueText value={value} name={name} other={index === 0 ? [second, 2] : [newest, 1]} />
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
      {store && <ValueEditor label="Merge" isMerge like={newest} store={store} />}
    </>
  )
}
