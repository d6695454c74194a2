import type {
  ArrayOptions,
  IntegerOptions,
  NumberOptions,
  ObjectOptions,
  SchemaOptions,
  StringOptions,
  TArray,
  TBoolean,
  TInteger,
  TNumber,
  TObject,
  TProperties,
  TSchema,
  TString,
  TUnsafe
} from '@sinclair/typebox'
import type { Declared, SettingChange } from './setting-change.ts'

/**
 * The part of typebox's `Type` that settings need: same calls, same JSON Schema, same types. A host reads its settings at each
 * start, and loading typebox would take a tenth of the CPU time of a start. A test checks that both give the same schemas.
 * The types also keep `onChange`, so that a setting without it does not compile.
 */
export const Type = Object.freeze({
  String: <C = undefined>(options?: StringOptions & Partial<Declared<C>>) =>
    schema<TString & Declared<NoInfer<C>>>('string', options),
  Boolean: <C = undefined>(options?: SchemaOptions & Partial<Declared<C>>) =>
    schema<TBoolean & Declared<NoInfer<C>>>('boolean', options),
  Integer: <C = undefined>(options?: IntegerOptions & Partial<Declared<C>>) =>
    schema<TInteger & Declared<NoInfer<C>>>('integer', options),
  Number: <C = undefined>(options?: NumberOptions & Partial<Declared<C>>) =>
    schema<TNumber & Declared<NoInfer<C>>>('number', options),
  Array: <T extends TSchema, C = undefined>(items: T, options?: ArrayOptions & Partial<Declared<C>>) =>
    schema<TArray<T> & Declared<NoInfer<C>>>('array', options, { items }),
  Object: <T extends TProperties>(properties: T, options?: ObjectOptions): TObject<T> =>
    schema<TObject<T>>('object', options, { required: Object.keys(properties), properties }),
  Unsafe: <T, C = SettingChange<'applies' | 'refused'>>(options: SchemaOptions & Declared<C>) =>
    ({ ...options }) as unknown as TUnsafe<T> & Declared<C>
})

function schema<S extends TSchema>(type: string, options: object | undefined, more?: object): S {
  return { ...options, type, ...more } as unknown as S
}

/** A setting that names a file. */
export function filePath<Change extends SettingChange>(onChange: Change, what: string, key?: string) {
  return Type.String({
    onChange,
    ...(key === undefined ? {} : { key }),
    default: '',
    maxLength: 4096,
    allowed: 'the path of a file',
    description: `${what} A relative path is resolved from the working directory.`
  })
}
