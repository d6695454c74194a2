import { useState } from 'preact/hooks'
import type { ClusterShown } from '../../ops/cluster/cluster.ts'
import type { ChangeStaged } from '../../ops/plans/plan.ts'
import { presentHosts } from '../model/attention.ts'
import type { WantedChange } from '../model/plan-words.ts'
import { clusterPath, planPath, planTimeoutMs } from '../paths.ts'
import { refresh } from '../polling.ts'
import { messageOf, post } from '../requests.ts'
import { NameOptions } from './name-options.tsx'
import { Failure } from './notes.tsx'

interface FormProps {
  readonly cluster: ClusterShown
  /** The initially selected change. It comes from a link, so it may be any text. */
  readonly change: string
  readonly host: string
  readonly hasPlan: boolean
}

/** Only healing makes a plan that removes a host. */
type OfferedChange = Exclude<ChangeStaged['change'], 'remove'>

const changes: Readonly<Record<OfferedChange, string>> = Object.freeze({
  join: 'A waiting host joins',
  replace: 'A waiting host replaces another',
  leave: 'A host leaves',
  weight: 'A host’s weight changes'
})

/** Stages a change: hosts compute its effect, and nothing moves before it is committed. */
export function StageForm({ cluster, change: first, host: firstHost, hasPlan }: FormProps) {
  const present = presentHosts(cluster)
  const waiting = present.filter(({ state }) => state === 'joining').map(({ name }) => name)
  const members = present.filter(({ state }) => state !== 'joining').map(({ name }) => name)
  const [change, setChange] = useState<OfferedChange>(Object.hasOwn(changes, first) ? (first as OfferedChange) : 'leave')
  const [comer, setComer] = useState('')
  const [member, setMember] = useState(firstHost)
  const [weight, setWeight] = useState('2')
  const { isBusy, failure, stage } = useStaging()
  const needsComer = change === 'join' || change === 'replace'
  const chosen = { comer: chosenOf(waiting, comer), member: chosenOf(members, member) }
  const submit = (event: Event): void => {
    event.preventDefault()
    void stage({
      change,
      host: needsComer ? chosen.comer : chosen.member,
      ...(change === 'replace' ? { replaces: chosen.member } : {}),
      ...(change === 'weight' ? { weight: Number(weight) } : {})
    })
  }
  return (
    <form class="stage" onSubmit={submit}>
      <div class="controls">
        <label>
          {hasPlan ? 'Add a change' : 'Plan a change'}
          <select value={change} onChange={event => setChange(event.currentTarget.value as OfferedChange)}>
            {Object.entries(changes).map(([name, text]) => (
              <option key={name} value={name}>
                {text}
              </option>
            ))}
          </select>
        </label>
        {needsComer && waiting.length > 0 && (
          <HostChoice label="Waiting host" names={waiting} value={chosen.comer} choose={setComer} />
        )}
        {change !== 'join' && (
          <HostChoice
            label={change === 'replace' ? 'Replaces' : 'Host'}
            names={members}
            value={chosen.member}
            choose={setMember}
          />
        )}
        {change === 'weight' && (
          <label>
            New weight
            <input
              type="number"
              min="0.1"
              step="any"
              required
              value={weight}
              onInput={event => setWeight(event.currentTarget.value)}
            />
          </label>
        )}
        <button disabled={isBusy || (needsComer && waiting.length === 0)}>{isBusy ? 'Please wait …' : 'Show its effect'}</button>
      </div>
      {needsComer && waiting.length === 0 ? <NoneWaiting /> : <p class="muted">Nothing moves until you commit the plan.</p>}
      <Failure text={failure} />
    </form>
  )
}

function NoneWaiting() {
  return (
    <p>
      No host is waiting. Start the new one with <code>--newcomers wait</code> and <code>--join</code>, then come back. To replace
      a host that is down, follow the commands in the <a href="#/">overview</a> instead.
    </p>
  )
}

interface Staging {
  readonly isBusy: boolean
  readonly failure: string | undefined
  stage(change: WantedChange): Promise<void>
}

function useStaging(): Staging {
  const [failure, setFailure] = useState<string | undefined>()
  const [isBusy, setBusy] = useState(false)
  const stage = async (change: WantedChange): Promise<void> => {
    setBusy(true)
    setFailure(undefined)
    try {
      await post(planPath, change, { timeoutMs: planTimeoutMs })
    } catch (error) {
      setFailure(messageOf(error))
    }
    refresh(planPath)
    refresh(clusterPath)
    setBusy(false)
  }
  return { isBusy, failure, stage }
}

function chosenOf(names: readonly string[], name: string): string {
  return names.includes(name) ? name : (names[0] ?? '')
}

interface ChoiceProps {
  readonly label: string
  readonly names: readonly string[]
  readonly value: string
  readonly choose: (name: string) => void
}

function HostChoice({ label, names, value, choose }: ChoiceProps) {
  return (
    <label>
      {label}
      <select value={value} onChange={event => choose(event.currentTarget.value)}>
        <NameOptions names={names} />
      </select>
    </label>
  )
}
