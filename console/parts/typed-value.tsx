import { useState } from 'preact/hooks'
import type { MergeableType } from '../../model/mergeable/bucket-type.ts'
import { typedJson } from '../model/stored-value.ts'
import { counted, grouped, oneLine } from '../model/text.ts'
import { messageOf } from '../requests.ts'
import { Empty } from './card.tsx'
import { ConfirmButton } from './confirm-button.tsx'
import { Failure } from './notes.tsx'
import { type SortedColumn, SortedTable, useFirstOf } from './table.tsx'

/** Sends an operation, given as JSON text such as `"increment":1`. */
type Operate = (member: string) => Promise<void>

interface TypedProps {
  readonly type: Exclude<MergeableType, 'register'>
  /** Undefined if the key has no value. */
  readonly value: unknown
  /** Undefined if the user may only read. */
  readonly operate: Operate | undefined
}

const json = (value: unknown): string => JSON.stringify(value)
const elementsShown = 100

/** A counter, set, map or flag, with its operations. */
export function TypedValue({ type, value, operate }: TypedProps) {
  return (
    <>
      {value === undefined ? (
        <Empty title={`This ${type} does not exist.`}>{operate && 'The first operation creates it.'}</Empty>
      ) : type === 'map' ? (
        <Fields fields={Object.entries(value ?? {})} operate={operate} />
      ) : Array.isArray(value) ? (
        <Elements elements={value} remove={operate && (element => operate(`"remove":[${element}]`))} />
      ) : (
        <p class="amount">{typeof value === 'number' ? grouped(value) : oneLine(json(value))}</p>
      )}
      {operate &&
        (type === 'flag' ? (
          <p class="buttons">
            <ConfirmButton label={`Set to ${value !== true}`} isAboutData act={() => operate(`"set":${value !== true}`)}>
              <p>If another client sets the flag to true at the same time, true wins.</p>
            </ConfirmButton>
          </p>
        ) : (
          <OperationForm type={type} operate={operate} />
        ))}
    </>
  )
}

/** @param remove takes the element as JSON text */
function Elements({ elements, remove }: { readonly elements: readonly unknown[]; readonly remove: Operate | undefined }) {
  const [shown, more] = useFirstOf([...new Set(elements.map(json))], elementsShown, 'element')
  return (
    <>
      <ul class="elements" aria-label="Elements">
        {shown.map(element => (
          <li key={element}>
            <code>{oneLine(element)}</code>
            {remove && <RemoveButton what={`the element ${oneLine(element)}`} act={() => remove(element)} />}
          </li>
        ))}
      </ul>
      <small>
        {counted(elements.length, 'element')} {more}
      </small>
    </>
  )
}

function RemoveButton({ what, act }: { readonly what: string; readonly act: () => Promise<void> }) {
  return (
    <span class="remove">
      <ConfirmButton label="Remove" isDanger isAboutData act={act}>
        <p>This removes {what}. Anything that another client adds at the same time is kept.</p>
      </ConfirmButton>
    </span>
  )
}

type Field = readonly [name: string, value: unknown]

function Fields({ fields, operate }: { readonly fields: readonly Field[]; readonly operate: Operate | undefined }) {
  if (fields.length === 0) return <Empty title="This map has no fields." />
  const kindOf = ([, value]: Field): string => (typeof value === 'number' ? 'number' : Array.isArray(value) ? 'set' : 'value')
  const columns: readonly SortedColumn<Field>[] = [
    { heading: 'Field', by: ([name]) => name, cell: ([name]) => <code>{oneLine(name)}</code> },
    { heading: 'Kind', kind: 'wide', by: kindOf, cell: field => <span class="type">{kindOf(field)}</span> },
    {
      heading: 'Value',
      cell: ([name, value]) =>
        Array.isArray(value) ? (
          <Elements elements={value} remove={operate && (element => operate(`"remove":{${json(name)}:[${element}]}`))} />
        ) : (
          <code>{oneLine(json(value), 2_000)}</code>
        )
    },
    {
      heading: 'Action',
      kind: 'number',
      cell: ([name]) =>
        operate && <RemoveButton what={`the field ${oneLine(name)}`} act={() => operate(`"remove":[${json(name)}]`)} />
    }
  ]
  return (
    <SortedTable
      columns={operate ? columns : columns.slice(0, -1)}
      rows={fields}
      keyOf={([name]) => name}
      noun="field"
      first={50}
    />
  )
}

const operations = {
  increment: { button: 'Increment', label: 'Amount, which may be negative' },
  add: { button: 'Add', label: 'Element, as JSON or text' },
  set: { button: 'Set', label: 'Value, as JSON or text' }
}

function OperationForm({ type, operate }: { readonly type: 'counter' | 'set' | 'map'; readonly operate: Operate }) {
  const [name, setName] = useState<keyof typeof operations>(type === 'set' ? 'add' : 'increment')
  const [field, setField] = useState('')
  const [text, setText] = useState(type === 'set' ? '' : '1')
  const [isBusy, setBusy] = useState(false)
  const [failure, setFailure] = useState<string | undefined>()
  const argument = name === 'add' ? `[${typedJson(text)}]` : typedJson(text)
  const member = `"${name}":${type === 'map' ? `{${json(field)}:${argument}}` : argument}`
  const isDisabled = isBusy || text === '' || (type === 'map' && field === '')
  const submit = (event: Event): void => {
    event.preventDefault()
    if (isDisabled || name === 'set') return
    setBusy(true)
    setFailure(undefined)
    void operate(member)
      .then(
        () => setText(name === 'add' ? '' : text),
        error => setFailure(`${messageOf(error)}. If you send the same operation again, it is applied only once.`)
      )
      .finally(() => setBusy(false))
  }
  return (
    <>
      <form class="controls fields operation" onSubmit={submit}>
        {type === 'map' && (
          <>
            <label>
              Field
              <input value={field} autocapitalize="off" onInput={event => setField(event.currentTarget.value)} />
            </label>
            <label>
              Operation
              <select value={name} onChange={event => setName(event.currentTarget.value as typeof name)}>
                {Object.keys(operations).map(each => (
                  <option key={each}>{each}</option>
                ))}
              </select>
            </label>
          </>
        )}
        <label>
          {operations[name].label}
          <input value={text} autocapitalize="off" onInput={event => setText(event.currentTarget.value)} />
        </label>
        {name === 'set' ? (
          <ConfirmButton label="Set" isPrimary isAboutData isDisabled={isDisabled} act={() => operate(member)}>
            <p>
              <code>{oneLine(argument)}</code> replaces whatever the field {oneLine(field)} holds.
            </p>
          </ConfirmButton>
        ) : (
          <button class="primary" disabled={isDisabled}>
            {operations[name].button}
          </button>
        )}
      </form>
      <Failure text={failure} />
    </>
  )
}
