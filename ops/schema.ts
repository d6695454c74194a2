/** A JSON schema for the OpenAPI document. It only describes: nothing is validated or serialised with it. */
export type Schema = Readonly<Record<string, unknown>>
export type Schemas = Readonly<Record<string, Schema>>

/** A reply over HTTP. */
export interface Reply {
  readonly status: number
  readonly description: string
  /** Media type and schema of the body; undefined if there is none. */
  readonly body?: readonly [type: string, schema: Schema]
}

function described(schema: Schema, description: string | undefined): Schema {
  return description === undefined ? schema : { ...schema, description }
}

export const schema = Object.freeze({
  any: (description?: string) => described({}, description),
  text: (description?: string) => described({ type: 'string' }, description),
  texts: (description?: string) => described({ type: 'array', items: { type: 'string' } }, description),
  whole: (description?: string) => described({ type: 'integer' }, description),
  number: (description?: string) => described({ type: 'number' }, description),
  flag: (description?: string) => described({ type: 'boolean' }, description),
  choice: (values: readonly unknown[], description?: string) => described({ type: 'string', enum: values }, description),
  list: (items: Schema, description?: string) => described({ type: 'array', items }, description),
  object: (properties?: Schemas, description?: string) =>
    described(properties === undefined ? { type: 'object' } : { type: 'object', properties }, description),
  /** A list of objects. */
  objects: (properties?: Schemas, description?: string): Schema => schema.list(schema.object(properties), description),
  orNull: (other: Schema): Schema => ({ ...other, type: [other['type'], 'null'] })
})

/** A reply that is a JSON object with these members. */
export function json(description: string, members: Schemas, status = 200): Reply {
  return { status, description, body: ['application/json', schema.object(members)] }
}

/** Members that name a host that was asked. */
export const askedHost: Schemas = { host: schema.text(), reached: schema.flag('Whether the host answered') }
