import { oneLine } from '../model/text.ts'

/** The options of a `select` among hosts or datacenters. */
export function NameOptions({ names }: { readonly names: readonly string[] }) {
  return (
    <>
      {names.map(name => (
        <option key={name} value={name}>
          {oneLine(name, 64)}
        </option>
      ))}
    </>
  )
}
