import { shownKey } from '../model/key-name.ts'
import { hashOfKey } from '../route.ts'

/** @param encoded the key in base64url */
export function KeyLink({ bucket, encoded }: { readonly bucket: string; readonly encoded: string }) {
  return (
    <a class="key" href={hashOfKey(bucket, encoded)}>
      {shownKey(encoded)}
    </a>
  )
}
