import { render } from 'preact'
import { useEffect, useLayoutEffect, useState } from 'preact/hooks'
import { link, useAddress } from './address.ts'
import { usePolled } from './calls.ts'
import { Abilities } from './login.tsx'
import { Announce, Badge, Check, ReadOnly } from './parts.tsx'
import { usePreference } from './preferences.ts'
import { sections } from './screens.ts'

const noteMs = 8000

function App() {
  const { screen, params } = useAddress()
  const { data: status, error } = usePolled('status')
  const [theme, setTheme] = usePreference('theme')
  const [readOnly, setReadOnly] = usePreference('read-only')
  const [note, setNote] = useNote()
  useLayoutEffect(() => {
    document.documentElement.style.colorScheme = theme
  }, [theme])
  const found = sections.find(({ screens }) => Object.hasOwn(screens, screen))
  const section = found ?? sections[0]!
  const Screen = section.screens[found ? screen : 'home']!
  // These screens have a card for each cause.
  const showsCauses = section === sections[0] || screen === 'cluster'
  const problems = error === undefined ? (status?.problems ?? []) : [error]
  const isReadOnly =
    status?.isReadOnly !== false || readOnly !== '' || status.internalTopics.includes(params.topic ?? '')
  return (
    <ReadOnly.Provider value={isReadOnly}>
      <header>
        <span class="brand">
          <img src="assets/icon.svg" alt="" width={26} height={26} />
          <span>
            <span class="minor">Rookery</span>
            {status && <small>Node {status.nodeId}</small>}
          </span>
        </span>
        <nav aria-label="Main">
          {sections.map(({ title, icon, screens }) => (
            <a key={title} href={link(Object.keys(screens)[0]!)} aria-current={title === section.title}>
              <svg viewBox="0 0 24 24" aria-hidden="true">
                <path d={icon} />
              </svg>
              {title}
            </a>
          ))}
        </nav>
        {status?.isReadOnly ? (
          <Badge>Read-only</Badge>
        ) : (
          <Check label="Read-only" value={readOnly !== ''} onChange={(isOn) => setReadOnly(isOn ? 'on' : '')} />
        )}
        <select aria-label="Theme" value={theme} onChange={(event) => setTheme(event.currentTarget.value)}>
          <option value="">System theme</option>
          <option value="light">Light</option>
          <option value="dark">Dark</option>
        </select>
      </header>
      <main>
        {problems.length > 0 && (!showsCauses || error || !status?.isReady) && (
          <p class="notice warn" role="alert">
            {problems.join('. ')}. {!showsCauses && !error && <a href={link('cluster')}>What to do</a>}
          </p>
        )}
        <Announce.Provider value={setNote}>
          <Abilities.Provider value={status ?? { needsLogin: false, hasRegistry: false }}>
            <Screen key={params.topic ?? params.group ?? params.id ?? params.subject} params={params} />
          </Abilities.Provider>
        </Announce.Provider>
        <div class="toast" role="status">
          {note && <p class="notice good">{note}</p>}
        </div>
      </main>
    </ReadOnly.Provider>
  )
}

/** A note that disappears by itself. */
function useNote(): [string, (note: string) => void] {
  const [note, setNote] = useState('')
  useEffect(() => {
    const timer = setTimeout(() => setNote(''), noteMs)
    return () => clearTimeout(timer)
  }, [note])
  return [note, setNote]
}

render(<App />, document.getElementById('app')!)
