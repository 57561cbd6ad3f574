import type { Responses } from './calls.ts'

/** Where to go while this node does not respond. */
export function OtherConsoles({ consoles }: { consoles: Responses['consoles'] }) {
  if (consoles.length === 0) return null
  return (
    <p>
      The other brokers have consoles too:{' '}
      {consoles.map(({ nodeId, host, port }, index) => {
        const address = `${host.includes(':') ? `[${host}]` : host}:${port}`
        return (
          <span key={nodeId}>
            {index > 0 && ', '}node {nodeId}{' '}
            {port === null ? (
              `on ${host} (its log has the address)`
            ) : (
              <>
                at <a href={`http://${address}/`}>{address}</a>
              </>
            )}
          </span>
        )
      })}
      .
    </p>
  )
}
