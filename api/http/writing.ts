import type { Written } from '../../actors/coordinator/coordinator-protocol.ts'
import { type Fault, fault, isFault } from '../../model/fault.ts'
import type { Key } from '../../model/key.ts'
import { StoreError } from '../requests/errors.ts'
import { type KeyStore, type PutOf, touchOf } from '../requests/store-core.ts'
import { type JsonMembers, textMember } from '../../model/json-text.ts'
import { nothingTouched } from '../reading.ts'
import { writeOnCondition } from './matched-write.ts'
import { contextOf, type OperationTerms } from './operation.ts'

/** The context from the header or query, or from the body. If both have one, they have to be equal. */
export function givenContext(operation: OperationTerms, members: JsonMembers | undefined): string | undefined | Fault {
  const inBody = members === undefined ? undefined : textMember(members, 'context')
  if (isFault(inBody) || inBody === undefined) return inBody ?? operation.context
  if (operation.context !== undefined && operation.context !== inBody) {
    return fault('bad_request', 'the contexts in the body and in the header or query differ: send only one')
  }
  return inBody
}

/** @throws {StoreError} the write failed, or the request is invalid */
export async function putValue(
  core: KeyStore,
  operation: OperationTerms,
  key: Key,
  value: { readonly bytes: Buffer; readonly contentType: string },
  contextToken: string | undefined,
  mode: 'put' | 'create'
): Promise<Written | Fault> {
  const context = contextOf(contextToken)
  if (isFault(context)) return context
  const create = mode === 'create' || operation.create
  try {
    const { bytes, contentType } = value
    const { options, ttlSeconds, traceparent } = operation
    return await writeOnCondition(operation, ({ ifMatch, isAbsent, timeoutMs }) => {
      const put: PutOf = {
        key,
        value: bytes,
        contentType,
        context,
        ttlSeconds,
        mode: create || isAbsent ? 'create' : operation.replaces ? 'set' : 'put',
        ifMatch
      }
      return core.put(put, options, timeoutMs, traceparent)
    })
  } catch (error) {
    // A failed If-None-Match is a 412, while a POST to an existing key is a 409.
    if (mode === 'put' && error instanceof StoreError && error.code === 'key_exists') {
      return {
        ...error.fault,
        code: 'precondition_failed',
        detail: 'the key exists, but If-None-Match: * allows the write only if the key does not exist'
      }
    }
    throw error
  }
}

/** @throws {StoreError} */
export async function touchKey(core: KeyStore, operation: OperationTerms, key: Key, hasBody: boolean): Promise<Written | Fault> {
  if (hasBody || operation.create || operation.unlessDigests !== undefined || operation.context !== undefined)
    return fault('bad_request', 'a PATCH changes only the expiry: send the ttl parameter, and no body, context or If-None-Match')
  const { ttlSeconds, options, traceparent } = operation
  const written = await writeOnCondition(operation, ({ ifMatch, timeoutMs }) =>
    core.put(touchOf(key, ttlSeconds, ifMatch), options, timeoutMs, traceparent)
  )
  return written.digest === undefined ? nothingTouched : written
}

/** @throws {StoreError} */
export async function deleteKey(
  core: KeyStore,
  operation: OperationTerms,
  key: Key,
  contextToken: string | undefined
): Promise<Written | Fault> {
  if (operation.create) return fault('bad_request', 'a DELETE with If-None-Match: * could never delete anything: use If-Match')
  const context = contextOf(contextToken)
  if (isFault(context)) return context
  return writeOnCondition(operation, ({ ifMatch, timeoutMs }) =>
    core.delete({ key, context, ifMatch }, operation.options, timeoutMs, operation.traceparent)
  )
}
