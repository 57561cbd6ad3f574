import { Readable } from 'node:stream'
import { vi } from 'vitest'

/** Runs a command of this process as if at a terminal, where the user types `answer` and Enter. A function runs at the prompt. */
export async function withTerminal<T>(answer: string | (() => Promise<string>), command: () => Promise<T>): Promise<T> {
  const input = Object.assign(new Readable({ read: () => undefined }), { isTTY: true })
  const type = (text: string) => input.push(`${text}\n`)
  if (typeof answer === 'string') type(answer)
  else input.once('resume', () => answer().then(type))
  const spy = vi.spyOn(process, 'stdin', 'get').mockReturnValue(input as never)
  const { isTTY } = process.stderr
  process.stderr.isTTY = true
  try {
    return await command()
  } finally {
    process.stderr.isTTY = isTTY
    spy.mockRestore()
  }
}
