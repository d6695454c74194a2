/*
 * A client certificate belongs to a user if its alternative names include the URI `carillon://CLUSTER/user/NAME`.
 */

/** @param user a valid user name */
export function certificateName(cluster: string, user: string): string {
  return `carillon://${cluster}/user/${user}`
}

const quoted = /"(?:[^"\\]|\\.)*"/g
const uri = /(?:^|, )URI:carillon:\/\/([A-Za-z0-9_-]{1,64})\/user\/([A-Za-z0-9][A-Za-z0-9_-]{0,31})(?=, |$)/g

/**
 * @param names all alternative names, as Node shows them: `DNS:a.example, URI:…`; those with unusual characters are in quotes
 * @returns the user that the certificate belongs to; undefined unless it names exactly one user of this cluster
 */
export function userInNames(names: string, cluster: string): string | undefined {
  const users = [...names.replaceAll(quoted, '""').matchAll(uri)].flatMap(([, own, user]) => (own === cluster ? [user] : []))
  return users.length === 1 ? users[0] : undefined
}
