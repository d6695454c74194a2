import { render } from 'preact'
import { takeLinkToken } from './access.ts'
import { App } from './app.tsx'

takeLinkToken()
addEventListener('hashchange', takeLinkToken)
render(<App />, document.body)
