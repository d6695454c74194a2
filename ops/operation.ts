import type { Need } from '../model/access/need.ts'
import type { Admin } from './admin.ts'
import type { Call, Parameter, Parameters, Values } from './parameter.ts'
import type { Members } from '../api/request-members.ts'
import type { Reply, Schema } from './schema.ts'

/*
 * The form of a row in the table of operations. The command line loads the rows, too. So a file of rows imports no code that
 * answers requests: its handlers reach that code through `Admin`.
 */

/**
 * - `reads`: changes nothing. It is not audited, and may be sent to several hosts
 * - `idempotent`: a repetition has no further effect, whatever has changed in between. It may be sent to several hosts
 * - `changes`: is never sent twice, since a frozen host could carry it out after a later request
 */
export type Effect = 'reads' | 'idempotent' | 'changes'

export type Right = Exclude<Need, 'keys'>
export type RouteName = `${'GET' | 'PUT' | 'POST' | 'DELETE'} /${string}`

interface Handled<P extends Parameters, Result> {
  readonly parameters?: P
  /** @returns the reply; a string is sent as it is @throws {StoreError} */
  handle(this: void, admin: Admin, values: Values<P>, call: Call): Result | Promise<Result>
}

/** An HTTP route. If it has no handler, `admin-routes.ts` has one that is written by hand. */
export interface Route<P extends Parameters = Parameters> extends Partial<Handled<P, unknown>> {
  readonly route: RouteName
  /** Default: that of the operation. */
  readonly summary?: string
  /** What the summary and the schemas do not say. */
  readonly notes?: string
  readonly reply: Reply
  /** Statuses of the problems that the OpenAPI document lists, or other replies. */
  readonly errors?: readonly (number | Reply)[]
  /** For a body that is not an object of parameters. `read` returns the parameters in it. */
  readonly body?: { readonly schema: Schema; read(bytes: unknown): Members }
}

interface Terms {
  readonly summary: string
  /** Section of the OpenAPI document; default `cluster`. */
  readonly tag?: 'buckets' | 'health' | 'users'
  /** The handler refuses unknown members itself, or only our own commands send the request. */
  readonly checksMembers?: true
  /** It may change the user that sent it, who still has to get the reply. */
  readonly changesUsers?: true
}

interface RequestTerms extends Terms {
  readonly right: Right
  readonly effect: Effect | ((request: Members) => Effect)
  /**
   * `always`: although it only reads. `never`: it only changes keys. `counted`: it is one of many with the same purpose, which
   * share an entry.
   */
  readonly audit?: 'always' | 'never' | 'counted'
}

/** An operation that is the request `<cluster>.admin.<name>`, and may have routes. */
export interface Operation<Request = unknown, Result = unknown> extends RequestTerms, Required<Handled<Parameters, unknown>> {
  readonly routes: readonly Route[]
  /** Never set: the types of `store.admin`. */
  readonly types?: readonly [request: Request, result: Result]
}

/** An operation that has no request over NATS. */
export interface HttpOperation extends Terms {
  /** `open`: no credentials are needed. */
  readonly right: Right | 'open'
  readonly routes: readonly Route[]
}

type OwnRoute = Pick<Route, 'route' | 'notes' | 'reply' | 'errors'>

/** `route` has the summary, parameters and handler of the request. Routes that differ from it are in `routes`. */
type Row<P extends Parameters, Result> = RequestTerms &
  Handled<P, Result> & { readonly routes?: readonly Route[] } & (OwnRoute | { readonly route?: undefined })

type Given<P> = P extends Parameter<infer Type> ? Type : never

/** The JSON object that a sender gives for these parameters. */
type RequestOf<P extends Parameters> = {
  readonly [Name in keyof P as undefined extends Given<P[Name]> ? never : Name]: Given<P[Name]>
} & { readonly [Name in keyof P as undefined extends Given<P[Name]> ? Name : never]?: Given<P[Name]> }

type None = Readonly<Record<string, never>>

export function operation<Result, P extends Parameters = None>(
  row: Row<P, Result>
): Operation<{ [Name in keyof RequestOf<P>]: RequestOf<P>[Name] }, Result> {
  const own = row.route === undefined ? [] : [row as Route]
  return { parameters: {}, ...(row as RequestTerms & Handled<Parameters, Result>), routes: [...own, ...(row.routes ?? [])] }
}

/** An entry of `routes`. */
export function route<P extends Parameters = None>(row: Route<P>): Route {
  return row
}

export function httpOperation<P extends Parameters = None>(row: Omit<HttpOperation, 'routes'> & Route<P>): HttpOperation {
  const { summary, right, tag } = row
  return { summary, right, ...(tag === undefined ? {} : { tag }), routes: [route<P>(row)] }
}
