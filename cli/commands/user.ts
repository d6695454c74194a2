import { type Command, Option } from 'commander'
import { wholeList } from '../../api/client/admin/whole-list.ts'
import { printable } from '../../api/wording.ts'
import { grantText } from '../../model/access/grant.ts'
import { type Role, roles } from '../../model/access/role.ts'
import { shaped } from '../../ops/reply-shape.ts'
import type { UserChanged, UserShown } from '../../ops/users/users.ts'
import type { Cluster } from '../connection/cluster.ts'
import { TokenFile } from '../connection/token-file.ts'
import { addConnectionOptions, oneMore, timeoutOption, withCluster, type AdminFlags } from '../options.ts'
import { CommandFailure, type Terminal } from '../terminal.ts'
import { jsonLine } from '../text/silent-host.ts'
import { tableOf } from '../text/table.ts'

export interface UserFlags extends AdminFlags {
  readonly role?: Role
  readonly grant?: readonly string[]
  readonly readOnly?: readonly string[]
  readonly expires?: string
  readonly out?: string
}

const timeoutMsDefault = 10_000
const expiresText = 'when the user’s access expires: a duration such as 12h or 90d, an ISO 8601 timestamp, or never'

/** `user add|list|change|rotate|remove`: manages the users of the cluster. The `grant` command sets which keys they may use. */
export function define(command: Command, terminal: Terminal): void {
  command.description('Add, list, change and remove the users of the cluster. All subcommands require the admin role.')
  const add = subcommand(command, 'add', 'add a user and print its token')
    .description(
      'Add a user and print its token. The token is shown only once, because hosts store only its hash. A user without a grant cannot read any keys.'
    )
    .argument('NAME', 'name of the user: 1 to 32 characters from A-Z a-z 0-9 _ -')
    .addOption(roleOption().makeOptionMandatory())
    .option(
      '--grant <KEYS>',
      'keys that the user may access: BUCKET, BUCKET:PREFIX, or * for every bucket; may be repeated',
      oneMore
    )
    .option('--read-only <KEYS>', 'like --grant, but for read access only', oneMore)
    .option('--expires <WHEN>', expiresText)
    .option('--out <FILE>', 'write the token to this new file, which only you can read, instead of printing it')
  addConnectionOptions(add).action((user: string, { role, grant, readOnly, expires, ...flags }: UserFlags) => {
    const grants = [...(grant ?? []), ...(readOnly ?? []).map(readOnlyGrant)]
    return change(terminal, flags, 'user-add', { user, role, grants, ...(expires === undefined ? {} : { expires }) })
  })
  addConnectionOptions(subcommand(command, 'list', 'list the users with their roles and grants')).action((flags: UserFlags) =>
    withCluster(terminal, flags, cluster => list(terminal, cluster, flags))
  )
  const changeUser = subcommand(command, 'change', 'change a user’s role, or when its access expires')
    .argument('NAME', 'name of the user')
    .addOption(roleOption())
    .option('--expires <WHEN>', expiresText)
  addConnectionOptions(changeUser).action((user: string, { role, expires, ...flags }: UserFlags) =>
    change(terminal, flags, 'user-change', { user, ...(role && { role }), ...(expires === undefined ? {} : { expires }) })
  )
  const rotate = subcommand(command, 'rotate', 'replace a user’s token and print the new one').argument(
    'NAME',
    'name of the user'
  )
  rotate.description(
    'Replace a user’s token and print the new one, which is shown only once. The old token stops working immediately on every host that is up.'
  )
  rotate.option(
    '--out <FILE>',
    'replace the token in this private file instead of printing it; if the request is refused, the file is unchanged'
  )
  addConnectionOptions(rotate).action((user: string, flags: UserFlags) => change(terminal, flags, 'user-rotate', { user }))
  const remove = subcommand(command, 'remove', 'remove a user').argument('NAME', 'name of the user')
  remove.description(
    'Remove a user. On every host that is up, its token stops working immediately and its connections are closed.'
  )
  addConnectionOptions(remove).action((user: string, flags: UserFlags) => change(terminal, flags, 'user-remove', { user }))
}

function subcommand(command: Command, name: string, summary: string): Command {
  return command.command(name).summary(summary).addOption(timeoutOption().default(timeoutMsDefault))
}

function roleOption(): Option {
  return new Option('--role <ROLE>', 'the user’s role, which determines what it may do besides accessing keys').choices(roles)
}

/** Parses `BUCKET` or `BUCKET:PREFIX` into a read-only grant. The cluster validates the bucket and the prefix. */
export function readOnlyGrant(text: string): Readonly<Record<string, unknown>> {
  const end = text.indexOf(':')
  return { bucket: end < 0 ? text : text.slice(0, end), prefix: end < 0 ? '' : text.slice(end + 1), read_only: true }
}

/** Prints only the token on standard output, unless it goes to the file of `--out`. */
export function change(
  terminal: Terminal,
  flags: UserFlags,
  request: string,
  members: Readonly<Record<string, unknown>>
): Promise<void> {
  return withCluster(terminal, flags, async cluster => {
    const ask = async () => shaped<UserChanged>(await cluster.admin(request, members, flags.timeout), 'unconfirmed', request)
    const changed = await (flags.out === undefined ? ask() : savingToken(terminal, flags.out, request === 'user-rotate', ask))
    const { user, token, unconfirmed, warnings = [] } = changed
    if (flags.json === true) await terminal.output.write(jsonLine(cluster, changed))
    else if (token !== undefined) await terminal.output.write(`${token}\n`)
    if (token !== undefined && terminal.output.closed?.aborted === true)
      throw new CommandFailure(
        `the new token of ${user} is lost, because the output was closed: run carillon user rotate ${user}`
      )
    if (flags.json === true) return
    const summary = request === 'user-remove' ? `${user} was removed` : `${user}: ${rightsText(changed)}`
    await terminal.errors.write(`${printable(summary)}\n`)
    for (const warning of warnings) await terminal.errors.write(`warning: ${printable(warning)}\n`)
    if (unconfirmed.length > 0)
      await terminal.errors.write(
        `not confirmed by ${unconfirmed.join(', ')}: these hosts will apply the change when they are reachable again\n`
      )
  })
}

/** @returns the reply without its token */
async function savingToken(
  terminal: Terminal,
  path: string,
  mayReplace: boolean,
  ask: () => Promise<UserChanged>
): Promise<UserChanged> {
  const file = await TokenFile.prepare(path, mayReplace)
  try {
    const { token, ...changed } = await ask()
    await file.write(token!).catch(async (error: Error) => {
      await terminal.output.write(`${token}\n`)
      throw new CommandFailure(`the new token is valid, but ${path} cannot be written (${error.message}): save the printed token`)
    })
    return changed
  } finally {
    await file.close()
  }
}

async function list(terminal: Terminal, cluster: Cluster, flags: UserFlags): Promise<void> {
  const shown = shaped<{ readonly users: readonly UserShown[] }>(
    await wholeList('users', {}, request => cluster.admin('users', request, flags.timeout)),
    'users',
    'users'
  )
  if (flags.json === true) return terminal.output.write(jsonLine(cluster, shown))
  const rows = shown.users.map(user => [user.user, user.role, grantsText(user), user.expires ?? 'never'])
  await terminal.output.write(await tableOf(terminal.output, ['USER', 'ROLE', 'KEYS', 'EXPIRES'], rows))
}

function rightsText(user: UserShown): string {
  return `${user.role}, ${grantsText(user)}${user.expires === null ? '' : `, until ${user.expires}`}`
}

function grantsText({ role, grants }: UserShown): string {
  if (role === 'admin') return 'all keys'
  if (grants.length === 0) return 'no keys'
  return grants
    .map(({ bucket, prefix, read_only: readOnly }) => {
      const keys = grantText({ bucket, prefix })
      return readOnly && role !== 'reader' ? `${keys} (read only)` : keys
    })
    .join(', ')
}
