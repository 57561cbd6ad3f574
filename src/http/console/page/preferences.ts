import { useLayoutEffect, useState } from 'preact/hooks'

/** A value that the browser keeps for all tabs. The empty text is the default. */
export function usePreference(name: string): [string, (value: string) => void] {
  const key = `rookery-${name}`
  const [value, setValue] = useState(() => storage()?.getItem(key) ?? '')
  useLayoutEffect(() => {
    const follow = (event: StorageEvent) => event.key === key && setValue(event.newValue ?? '')
    addEventListener('storage', follow)
    return () => removeEventListener('storage', follow)
  }, [key])
  return [
    value,
    (next) => {
      setValue(next)
      storage()?.setItem(key, next)
    },
  ]
}

export function storage(): Storage | undefined {
  try {
    return localStorage
  } catch {
    return undefined // the browser blocks site data
  }
}
