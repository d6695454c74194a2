import t from 'tap'
import { clientLogin } from '../../../api/client/connection/client-login.ts'
import { fits } from '../../patterns.ts'

t.test('login: a token ends with a newline → that of a user is trimmed, and any other is sent as it is', async t => {
  const token = `cu_shop.${'a'.repeat(32)}`
  fits(t, clientLogin({ token: `${token}\n` }, 'carillon'), { user: 'shop', password: token, token })
  fits(t, clientLogin({ token: 'own\n' }, 'carillon'), { password: 'own\n', token: 'own\n' })
})
