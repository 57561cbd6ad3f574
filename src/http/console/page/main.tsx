import { render } from 'preact'
import { useLayoutEffect } from 'preact/hooks'
import { link, useAddress } from './address.ts'
import { noResponse, usePolled } from './calls.ts'
import { Certainty, certaintyOfNode } from './certainty.ts'
import { DialogHost } from './dialogs.tsx'
import { sentences } from './format.ts'
import { Abilities } from './login.tsx'
import { Notes } from './notes.tsx'
import { OtherConsoles } from './other-consoles.tsx'
import { Badge, Check, Prose, ReadOnly } from './parts.tsx'
import { usePreference } from './preferences.ts'
import { sections } from './screens.ts'
import { access } from './session.ts'
import { SignInScreen, SignOutButton } from './sign-in.tsx'
import { useSignal } from './signal.ts'

function App() {
  const { screen, params } = useAddress()
  const polled = usePolled('status')
  const { data: status, error } = polled
  const [theme, setTheme] = usePreference('theme')
  const [readOnly, setReadOnly] = usePreference('read-only')
  const isSignedIn = useSignal(access) === 'open'
  const consoles = usePolled('consoles', {}, { isDue: status?.isReady === true, isOnce: true }).data ?? []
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
      {isSignedIn && (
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
          <SignOutButton />
        </header>
      )}
      <main>
        <Abilities.Provider value={status ?? {}}>
          {isSignedIn && problems.length > 0 && (!showsCauses || error || !status?.isReady) && (
            <div class="notice warn part" role="alert">
              <p>
                <Prose text={sentences(...problems, '')} />{' '}
                {!showsCauses && !error && <a href={link('cluster')}>What to do</a>}
              </p>
              {error === noResponse && <OtherConsoles consoles={consoles} />}
            </div>
          )}
          <Certainty.Provider value={certaintyOfNode(polled)}>
            {isSignedIn ? (
              <Screen key={params.topic ?? params.group ?? params.id ?? params.subject} params={params} />
            ) : (
              <SignInScreen />
            )}
            <DialogHost />
          </Certainty.Provider>
        </Abilities.Provider>
        {isSignedIn && <Notes />}
      </main>
    </ReadOnly.Provider>
  )
}

render(<App />, document.getElementById('app')!)
