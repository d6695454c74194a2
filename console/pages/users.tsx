import type { ComponentChildren, ComponentProps } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import { type Role, roles } from '../../model/access/role.ts'
import type { UserChanged, UserShown } from '../../ops/users/users.ts'
import { hasToken, keepToken } from '../access.ts'
import { oneLine, timeText } from '../model/text.ts'
import { caveatsOf, grantsIn, grantWords, hasExpired, roleRights, usersSentence } from '../model/user-words.ts'
import { Card, Empty, Tile } from '../parts/card.tsx'
import { ConfirmButton } from '../parts/confirm-button.tsx'
import { Badge, PollNote } from '../parts/notes.tsx'
import { type SortedColumn, SortedTable } from '../parts/table.tsx'
import { refresh, usePoll } from '../polling.ts'
import { hostNow, post } from '../requests.ts'
import { useRights } from '../rights.ts'

const usersPath = 'api/v1/users'
/** A change waits for all hosts, and a token whose reply is missed is lost. */
const timeoutMs = 30_000

type Outcome = Pick<UserChanged, 'user' | 'token' | 'unconfirmed' | 'warnings'> & { readonly text: string }

/** Sends a change. @param path below that of the users @param text the outcome in words */
type Change = (method: 'POST' | 'PUT' | 'DELETE', path: string, text: string, body?: object) => Promise<void>

/** An admin that replaces its own token is logged out for a moment. This carries the new token over to the page that follows. */
let ownRotation: Outcome | undefined

export function UsersPage() {
  const poll = usePoll<{ readonly users: readonly UserShown[] }>(usersPath, { everyMs: 5_000 })
  const self = useRights()?.user
  const [outcome, setOutcome] = useState(ownRotation)
  useEffect(() => {
    ownRotation = undefined
  }, [outcome])
  const change: Change = async (method, path, text, body) => {
    const done = { ...(await post<Omit<Outcome, 'text'>>(usersPath + path, body, { method, timeoutMs })), text }
    if (done.user === self && done.token !== undefined) {
      ownRotation = done
      keepToken(done.token)
    }
    setOutcome(done)
    refresh(usersPath)
  }
  const users = poll.value?.users
  const isOpen = self === null && !hasToken()
  return (
    <>
      <div class="heading">
        <h1>{users === undefined || poll.failure !== undefined ? 'Users' : usersSentence(users, hostNow())}</h1>
        {!isOpen && <AddUser change={change} />}
      </div>
      <PollNote poll={poll} what="the users" />
      {outcome !== undefined && <OutcomeView key={outcome} outcome={outcome} close={() => setOutcome(undefined)} />}
      {users !== undefined && (
        <>
          <div class="tiles">
            {roles.map(role => (
              <Tile
                key={role}
                title={`${role[0]!.toUpperCase()}${role.slice(1)}s`}
                value={String(users.filter(user => user.role === role).length)}
              >
                <small>{roleRights[role]}</small>
              </Tile>
            ))}
          </div>
          <Card title="Users">
            {users.length > 0 ? (
              <SortedTable columns={columnsOf(self, change)} rows={users} keyOf={({ user }) => user} noun="user" first={50} />
            ) : isOpen ? (
              <Empty title="This cluster does not require a token.">
                Users only work if a token is required: set <code>token</code> on all hosts, or create a secured cluster with{' '}
                <code>carillon init</code>.
              </Empty>
            ) : (
              <Empty source={poll} title="The cluster’s token allows everything.">
                Add a user for each application and person instead.
              </Empty>
            )}
          </Card>
        </>
      )}
    </>
  )
}

function columnsOf(self: string | null | undefined, change: Change): readonly SortedColumn<UserShown>[] {
  const expiresMs = ({ expires }: UserShown): number => (expires === null ? Number.MAX_VALUE : Date.parse(expires))
  const expiry = (user: UserShown) => (user.expires === null ? 'never' : timeText(expiresMs(user), hostNow()))
  return [
    {
      heading: 'User',
      by: ({ user }) => user,
      cell: user => (
        <>
          {user.user} {user.user === self && <span class="muted">(you)</span>}
          {hasExpired(user, hostNow()) && <Badge level="warn">expired</Badge>}
          <small class="slim">
            {user.role}
            {user.expires !== null && ` until ${expiry(user)}`}
          </small>
        </>
      )
    },
    { heading: 'Role', kind: 'wide', by: ({ role }) => -roles.indexOf(role), cell: ({ role }) => role },
    {
      heading: 'Keys',
      cell: ({ role, grants }) => (
        <div class="grants">
          {role === 'admin' ? 'all' : grants.length === 0 && <span class="muted">none</span>}
          {grants.map(grantWords).map(text => (
            <code key={text}>{oneLine(text)}</code>
          ))}
        </div>
      )
    },
    { heading: 'Expires', kind: 'wide', by: expiresMs, cell: expiry },
    { heading: 'Actions', cell: user => <Actions user={user} isSelf={user.user === self} change={change} /> }
  ]
}

/** What a change did. A new token is shown only here, until the user closes it or leaves the page. */
function OutcomeView({ outcome, close }: { readonly outcome: Outcome; readonly close: () => void }) {
  const { user, token, text } = outcome
  const field = useRef<HTMLInputElement>(null)
  const [isCopied, setCopied] = useState(false)
  useEffect(() => field.current?.focus(), [])
  const copy = async (): Promise<void> => {
    field.current?.select()
    await navigator.clipboard.writeText(token ?? '')
    setCopied(true)
  }
  const caveats = caveatsOf(outcome)
  return (
    <section class={`panel outcome ${caveats.length > 0 ? 'warn' : 'good'}`} role="status">
      <p>
        <strong>{text}</strong> {token !== undefined && 'Copy the token now: no host stores it, so it is shown only once.'}
      </p>
      {caveats.map(caveat => (
        <p key={caveat}>{oneLine(caveat, 1_000)}</p>
      ))}
      {token !== undefined && (
        <div class="controls">
          <label>
            Token of {user}
            <input class="key" readOnly value={token} ref={field} onFocus={event => event.currentTarget.select()} />
          </label>
          {isSecureContext && (
            <button type="button" class="primary" onClick={() => void copy().catch(() => setCopied(false))}>
              {isCopied ? 'Copied' : 'Copy'}
            </button>
          )}
          <button type="button" onClick={close}>
            Hide it
          </button>
        </div>
      )}
    </section>
  )
}

type Field = (name: string) => string
type FormProps = Omit<ComponentProps<typeof ConfirmButton>, 'act'> & { readonly act: (field: Field) => Promise<unknown> }

/** A button that opens a dialog with fields. They start over each time. */
function FormButton({ children, act, ...others }: FormProps) {
  const form = useRef<HTMLFormElement>(null)
  return (
    <ConfirmButton {...others} act={() => act(name => new FormData(form.current!).get(name) as string)}>
      <form ref={form} autocomplete="off" autocapitalize="off" spellcheck={false}>
        {children}
      </form>
    </ConfirmButton>
  )
}

function Hinted({ hint, children }: { readonly hint: string; readonly children: ComponentChildren }) {
  return (
    <div class="hinted">
      <label>{children}</label>
      <small>{hint}</small>
    </div>
  )
}

function RoleFields({ initial, ifEmpty }: { readonly initial: Role; readonly ifEmpty: string }) {
  const [role, setRole] = useState(initial)
  return (
    <>
      <Hinted hint={roleRights[role]}>
        Role
        <select name="role" value={role} onChange={event => setRole(event.currentTarget.value as Role)}>
          {roles.map(each => (
            <option key={each}>{each}</option>
          ))}
        </select>
      </Hinted>
      <Hinted hint="A duration such as 12h or 90d, a date such as 2030-01-31, or never.">
        Expires
        <input name="expires" placeholder={ifEmpty} />
      </Hinted>
    </>
  )
}

function roleIn(field: Field): object {
  const expires = field('expires').trim()
  return { role: field('role'), ...(expires === '' ? {} : { expires }) }
}

function GrantFields() {
  return (
    <>
      <Hinted hint="One a line: a bucket, BUCKET:PREFIX, or * for all buckets.">
        Keys that it may use
        <textarea name="use" rows={2} />
      </Hinted>
      <label>
        Keys that it may only read
        <textarea name="read" rows={2} />
      </label>
    </>
  )
}

const grantsOf = (field: Field) => [...grantsIn(field('use'), false), ...grantsIn(field('read'), true)]

function AddUser({ change }: { readonly change: Change }) {
  const add = (field: Field): Promise<void> => {
    const user = field('user').trim()
    return change('POST', '', `${user} was added.`, { user, ...roleIn(field), grants: grantsOf(field) })
  }
  return (
    <FormButton label="Add a user" title="A new user" isPrimary act={add}>
      <label>
        Name
        <input name="user" />
      </label>
      <RoleFields initial="reader" ifEmpty="never" />
      <GrantFields />
    </FormButton>
  )
}

function Actions({
  user: shown,
  isSelf,
  change
}: {
  readonly user: UserShown
  readonly isSelf: boolean
  readonly change: Change
}) {
  const { user, role, grants } = shown
  const path = `/${user}`
  const grant = async (field: Field): Promise<void> => {
    if (grantsOf(field).length === 0) throw new Error('Enter the bucket that the user should have access to.')
    await change('POST', `${path}/grants`, `${user} now has these grants.`, { grants: grantsOf(field) })
  }
  const revoke = (field: Field): Promise<void> =>
    change('DELETE', `${path}/grants`, `The grant of ${user} was revoked.`, { grants: [JSON.parse(field('grant'))] })
  return (
    <div class="row-actions">
      <FormButton label="Grant" title={`Let ${user} use more keys`} act={grant}>
        <GrantFields />
      </FormButton>
      <FormButton label="Revoke" title={`Revoke a grant from ${user}`} isDanger isDisabled={grants.length === 0} act={revoke}>
        <label>
          Grant
          <select name="grant">
            {grants.map(each => (
              <option key={grantWords(each)} value={JSON.stringify(each)}>
                {oneLine(grantWords(each))}
              </option>
            ))}
          </select>
        </label>
      </FormButton>
      <FormButton
        label="Change"
        title={`Change ${user}`}
        act={field => change('PUT', path, `${user} was changed.`, roleIn(field))}
      >
        {isSelf && <p>This is your own user. If you change its role, you will no longer be able to manage users.</p>}
        <RoleFields initial={role} ifEmpty="unchanged" />
      </FormButton>
      <ConfirmButton
        label="Rotate"
        title={`Replace the token of ${user}?`}
        isDanger
        act={() => change('POST', `${path}/token`, `${user} has a new token.`)}
      >
        <p>Its token and its certificates stop working at once. {isSelf && 'This tab continues with the new token.'}</p>
      </ConfirmButton>
      <ConfirmButton label="Remove" title={`Remove ${user}?`} isDanger act={() => change('DELETE', path, `${user} was removed.`)}>
        <p>Its token stops working at once, and its connections are closed. No keys are deleted.</p>
        {isSelf && <p>This is your own user: you will be logged out.</p>}
      </ConfirmButton>
    </div>
  )
}
