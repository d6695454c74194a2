/** The environment for a program that keeps caches or settings in the user's home: it keeps them in `folder` instead. */
export function withHome(folder: string): NodeJS.ProcessEnv {
  const inherited = Object.entries(process.env).filter(([name]) => !/^XDG_\w+_HOME$/.test(name))
  return { ...Object.fromEntries(inherited), HOME: folder }
}
