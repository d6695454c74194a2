import { oneLine } from '../model/text.ts'

/** Host or datacenter names as the options of a `select`. */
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
