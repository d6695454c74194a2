import { type Command, Option } from 'commander'
import { type AdminFlags, addAdminOptions } from '../options.ts'

export interface ActorFlags extends AdminFlags {
  readonly host?: string
}

/**
 * The argument and the options of all commands for a single actor.
 * @param isChange whether the command changes the actor. If so, `--host` is required, since otherwise any host might answer
 */
export function addActorOptions(command: Command, isChange = false): Command {
  const host = new Option('--host <NAME>', `the host of the actor${isChange ? '' : ' (default: the first that answers)'}`)
  return addAdminOptions(
    command
      .argument('ACTOR', 'its name as in the tree, or THREAD.NAME if several threads have an actor of that name')
      .addOption(host.makeOptionMandatory(isChange))
  )
}

/** The members of a request that name the actor. */
export function placeOf(actor: string, { host }: ActorFlags): { readonly actor: string; readonly host?: string } {
  return host === undefined ? { actor } : { actor, host }
}
