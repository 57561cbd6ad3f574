import { once } from 'node:events'
import { connect } from 'node:net'
import { expect, test } from 'vitest'
import { maxPendingConnections } from '../../../../src/control-plane/rpc/connections.ts'
import { loadGrpcNetwork } from '../../../../src/control-plane/rpc/index.ts'
import type { PeerGuard } from '../../../../src/control-plane/rpc/peer-guard.ts'
import { until } from '../../../support/condition.ts'

test('silent connections are limited, and keep neither an admitted node nor a new one out', async () => {
  const network = await loadGrpcNetwork(undefined)
  const refusals: string[] = []
  const listener = await network.listen(
    { host: '127.0.0.1', port: 0 },
    {
      call: async (_method, request) => request,
      stream: () => ({ onMessage() {}, onClose() {} }),
      onRefused: (_remote, reason) => void refusals.push(reason),
    },
  )
  const address = { host: '127.0.0.1', port: listener.port }
  const [early, late] = [network.connect(address), network.connect(address)]
  await early.call('Ask', Buffer.from('a'), 60_000)
  const silent = Array.from({ length: maxPendingConnections + 20 }, () => connect(address).on('error', () => undefined))
  try {
    await Promise.all(silent.map((socket) => once(socket.resume(), 'connect')))
    await until(() => silent.filter(({ closed }) => closed).length >= 20, 'the oldest are closed')
    expect(refusals).toEqual(Array(20).fill('More than 128 connections have not finished their login'))
    for (const channel of [early, late]) expect(`${await channel.call('Ask', Buffer.from('b'), 60_000)}`).toBe('b')
  } finally {
    for (const socket of silent) socket.destroy()
    for (const channel of [early, late]) channel.close()
    await listener.close()
  }
})

test.each<[string, PeerGuard | undefined]>([
  ['admits', undefined],
  ['refuses', { logins: undefined, admitWithoutLogin: () => ({ kind: 'rejected', reason: 'No login' }) }],
])(
  'a request of HTTP/1.1 closes only its own connection, at a listener that %s the caller',
  async (_verdict, guard) => {
    const network = await loadGrpcNetwork(undefined, guard)
    const listener = await network.listen(
      { host: '127.0.0.1', port: 0 },
      { call: async (_method, request) => request, stream: () => ({ onMessage() {}, onClose() {} }) },
    )
    const uncaught: unknown[] = []
    const note = (error: unknown) => uncaught.push(error)
    process.on('uncaughtExceptionMonitor', note)
    try {
      const socket = connect({ host: '127.0.0.1', port: listener.port }).on('error', () => undefined)
      await new Promise((closed) => socket.resume().end('GET / HTTP/1.1\r\n\r\n').once('close', closed))
      expect(uncaught).toEqual([])
    } finally {
      process.off('uncaughtExceptionMonitor', note)
      await listener.close()
    }
  },
)
