import type { ComponentChildren } from 'preact'
import { useId, useState } from 'preact/hooks'
import { hintOf, propertyRows } from '../../model/bucket-properties.ts'
import type { BucketList, ListedBucket } from '../../ops/buckets/bucket-list.ts'
import { changesOf, type Edits, fieldText, isPreset } from '../model/bucket-changes.ts'
import { oneLine } from '../model/text.ts'
import { refresh } from '../polling.ts'
import { go, hashOf } from '../route.ts'
import { bucketListPath, dropBucket, setProperties } from '../store.ts'
import { Card } from './card.tsx'
import { ConfirmButton } from './confirm-button.tsx'
import { NameOptions } from './name-options.tsx'
import { Failure } from './notes.tsx'

/** The type comes first, because it is hard to change later. */
const rows = propertyRows.toSorted((one, other) => Number(other.name === 'type') - Number(one.name === 'type'))

/** A field for each property of the schema. @param listed has no name if the bucket is new */
export function BucketForm({ listed, list }: { readonly listed: ListedBucket; readonly list: BucketList }) {
  const isNew = listed.bucket === ''
  const [name, setName] = useState(listed.bucket)
  const [edits, setEdits] = useState<Edits>({})
  const [isSent, setSent] = useState(false)
  const bucket = name.trim()
  // A bucket without keys is listed only if it has a property.
  const changes: ReturnType<typeof changesOf> = { ...(isNew && { type: 'plain' }), ...changesOf(listed, edits) }
  const exists = isNew && !isSent && list.buckets.some(each => each.bucket === bucket && each.own.length > 0)
  const save = async (): Promise<void> => {
    // A browser would resolve such a name in the path.
    if (/^\.+$/.test(bucket)) throw new Error('a bucket name must begin with a letter or digit')
    setSent(true)
    await setProperties(bucket, changes).catch((error: unknown) => {
      setSent(false)
      throw error
    })
    refresh(bucketListPath)
    go(hashOf('data', { bucket }))
  }
  return (
    <Card title="Properties">
      {isNew && (
        <label class="filter">
          Name
          <input value={name} autocapitalize="off" spellcheck={false} onInput={event => setName(event.currentTarget.value)} />
        </label>
      )}
      <Failure text={exists ? 'This bucket already exists: open it to change its properties.' : undefined} />
      <div class="properties">
        {rows.map(row => (
          <Field
            key={row.name}
            row={row}
            text={isPreset(row.name, edits) ? undefined : (edits[row.name] ?? fieldText(listed, row.name))}
            usual={String(list.defaults[row.name as 'merge'] ?? row.default ?? 'none')}
            edit={text => setEdits(before => ({ ...before, [row.name]: text }))}
          />
        ))}
      </div>
      <p class="buttons">
        <ConfirmButton
          label={isNew ? 'Create the bucket' : 'Save'}
          isPrimary
          isDisabled={bucket === '' || exists || Object.keys(changes).length === 0}
          act={save}
        >
          <p>The bucket {oneLine(bucket, 64)} gets these properties on all hosts:</p>
          <ul>
            {Object.entries(changes).map(([property, value]) => (
              <li key={property}>
                <code>{property}</code>: {value === null ? 'the default' : oneLine(String(value))}
              </li>
            ))}
          </ul>
          {changes['type'] === 'consistent' && <p>A consistent bucket stays consistent until it is dropped.</p>}
          {'n' in changes && !isNew && <p>The hosts copy or delete replicas in the background.</p>}
        </ConfirmButton>
        <button type="button" onClick={() => go(hashOf('data', { bucket: listed.bucket }))}>
          Cancel
        </button>
      </p>
    </Card>
  )
}

interface FieldProps {
  readonly row: (typeof propertyRows)[number]
  /** Undefined if the preset sets the property. */
  readonly text: string | undefined
  /** What applies if the field is empty. */
  readonly usual: string
  readonly edit: (text: string) => void
}

function Field({ row: { name, type, about }, text, usual, edit }: FieldProps) {
  const id = useId()
  const hint = type.kind === 'whole' ? hintOf(type) : ''
  const empty = text === undefined ? 'set by the preset' : `default: ${usual}`
  const shared = { id, 'aria-describedby': `${id}-about`, value: text ?? '', disabled: text === undefined }
  return (
    <div>
      <label for={id}>{name}</label>
      {type.kind === 'choice' ? (
        <select {...shared} onChange={event => edit(event.currentTarget.value)}>
          <option value="">{empty}</option>
          <NameOptions names={type.values} />
        </select>
      ) : (
        <input
          {...shared}
          placeholder={empty}
          inputMode={type.kind === 'whole' ? 'numeric' : 'text'}
          onInput={event => edit(event.currentTarget.value)}
        />
      )}
      <small id={`${id}-about`}>{hint === '' ? about : `${about} (${hint})`}</small>
    </div>
  )
}

interface WipeProps {
  readonly label: string
  readonly bucket: string
  readonly act: () => Promise<void>
  readonly children: ComponentChildren
}

/** A button that deletes many keys. Its dialog asks for the name of the bucket. */
export function WipeButton({ label, bucket, act, children }: WipeProps) {
  const field = useId()
  const check = async (): Promise<void> => {
    if ((document.getElementById(field) as HTMLInputElement).value.trim() !== bucket)
      throw new Error(`To confirm, type ${oneLine(bucket, 64)}.`)
    await act()
  }
  return (
    <ConfirmButton label={label} isDanger isAboutData act={check}>
      {children}
      <p>It cannot be undone, and continues if you close this dialog.</p>
      <label>
        Type the name of the bucket
        <input id={field} autocomplete="off" autocapitalize="off" spellcheck={false} />
      </label>
    </ConfirmButton>
  )
}

export function DropButton({ bucket }: { readonly bucket: string }) {
  const drop = async (): Promise<void> => {
    const from = location.hash
    await dropBucket(bucket)
    refresh(bucketListPath)
    if (location.hash === from) go(hashOf('data'))
  }
  return (
    <WipeButton label="Drop the bucket" bucket={bucket} act={drop}>
      <p>
        This deletes all keys and the properties of <strong>{oneLine(bucket, 64)}</strong>.
      </p>
    </WipeButton>
  )
}
