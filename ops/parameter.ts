import type { Access } from '../model/access/access.ts'
import { oneOf, wholeNumber } from '../api/request-options.ts'
import type { Admin } from './admin.ts'
import { flagOf, type Members, numberTextOf, requiredTextOf, textOf, valid } from '../api/request-members.ts'
import { type Schema, schema } from './schema.ts'

/** One request for an operation, at either door. */
export interface Call {
  readonly admin: Admin
  readonly door: 'nats' | 'http'
  readonly sender: Access
  /** The JSON object that was sent. Over HTTP it lacks the parameters of the path and the query. */
  readonly body: Members
  /** Whether the result may have bytes: see `framedReply`. */
  readonly takesFrames?: boolean
  /**
   * For long work: false once the caller has hung up, or a silence has outlasted its timeout. Over HTTP, each call keeps
   * the connection from timing out.
   */
  readonly isAwaited?: () => boolean
}

/** A member of a request over NATS. Over HTTP it is in the path if the route names it, and otherwise in the query. */
export interface Parameter<Given = unknown, Value = unknown> {
  readonly schema: Schema
  readonly isRequired?: boolean
  /** Over HTTP it is a member of the JSON body. */
  readonly isInBody?: boolean
  /** Never set: the type that a sender may give. It includes undefined if the parameter is optional. */
  readonly given?: readonly [Given]
  /** @throws {StoreError} the member is not valid */
  read(members: Members, name: string, call: Call): Value
}

export type Parameters = Readonly<Record<string, Parameter>>

/** The parameters as a handler gets them. */
export type Values<P extends Parameters> = { readonly [Name in keyof P]: ReturnType<P[Name]['read']> }

/** @throws {StoreError} a parameter is not valid */
export function valuesOf(parameters: Parameters, members: Members, call: Call): Members {
  return Object.fromEntries(Object.entries(parameters).map(([name, each]) => [name, each.read(members, name, call)]))
}

export const parameter = Object.freeze({
  text: (description?: string): Parameter<string | undefined, string | undefined> => ({
    schema: schema.text(description),
    read: textOf
  }),

  requiredText: (description?: string): Parameter<string, string> => ({
    schema: schema.text(description),
    isRequired: true,
    read: requiredTextOf
  }),

  whole: (minimum: number, maximum: number, usual: number, description?: string): Parameter<number | undefined, number> => ({
    schema: { ...schema.whole(description), minimum, maximum, default: usual },
    read(members, name) {
      const text = numberTextOf(members, name)
      return text === undefined ? usual : valid(wholeNumber(name, text, minimum, maximum))
    }
  }),

  flag: (description?: string, usual = false): Parameter<boolean | undefined, boolean> => ({
    schema: { ...schema.flag(description), default: usual },
    read(members, name, { door }) {
      if ((members[name] ?? undefined) === undefined) return usual
      if (door === 'nats') return flagOf(members, name)
      return valid(oneOf(`the ${name} parameter`, String(members[name]), ['true', 'false'])) === 'true'
    }
  }),

  /** @param usual one of the values, or '' for none */
  choice: <const T extends string, Usual extends T | ''>(
    values: readonly T[],
    usual: Usual,
    description?: string
  ): Parameter<T | undefined, T | Usual> => ({
    schema: { ...schema.choice(values, description), ...(usual === '' ? {} : { default: usual }) },
    read(members, name) {
      const text = textOf(members, name) ?? usual
      return text === usual ? usual : valid(oneOf(name, text, values))
    }
  }),

  /** Name of a host. The default is the host that got the request. */
  host: (): Parameter<string | undefined, string> => ({
    schema: schema.text('Default: this host'),
    read: (members, name, { admin }) => admin.hostNamed(textOf(members, name))
  }),

  /** Name of a host, or undefined for all hosts. */
  hostOrAll: (description = 'Only this host'): Parameter<string | undefined, string | undefined> => ({
    schema: schema.text(description),
    read(members, name, { admin }) {
      const host = textOf(members, name)
      return host === undefined ? undefined : admin.hostNamed(host)
    }
  }),

  /** Any JSON value, which the handler checks. Over HTTP it is in the body. */
  json: <Given>(described: Schema = {}): Parameter<Given | undefined, unknown> => ({
    schema: described,
    isInBody: true,
    read: (members, name) => members[name]
  }),

  requiredJson: <Given>(described: Schema = {}): Parameter<Given, unknown> => ({
    schema: described,
    isRequired: true,
    isInBody: true,
    read: (members, name) => members[name]
  })
})

export const pageCursor = parameter.text(
  'Returns one page at a time. Pass an empty cursor first, and then the cursor of the last reply'
)

/** The same parameter with another schema. Clients are generated from OpenAPI, so a type that was published has to stay. */
export function describedAs<P extends Parameter>(described: Schema, other: P): P {
  return { ...other, schema: described }
}

/** The same parameters, for a search: a number, such as 404, is taken as its text. */
export function takingNumbers<P extends Parameters>(parameters: P): P {
  const lenient = (each: Parameter): Parameter => ({
    ...each,
    read: (members, name, call) => each.read({ [name]: numberTextOf(members, name) }, name, call)
  })
  return Object.fromEntries(Object.entries(parameters).map(([name, each]) => [name, lenient(each)])) as P
}

/** The override of every change that moves data. */
export const ignoreRoom = parameter.flag('Skip the disk space check, and start even if the data is not expected to fit')
