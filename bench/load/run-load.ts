import { fork } from 'node:child_process'
import { join } from 'node:path'
import type { ClockListener, LoadJob, LoadTotals } from './load.ts'
import type { LoadReport } from './load-process.ts'

/** Runs a job in a process of its own. */
export function runLoad(job: LoadJob, listener?: ClockListener): Promise<LoadTotals> {
  const child = fork(join(import.meta.dirname, 'load-process.ts'))
  child.send(job)
  return new Promise<LoadTotals>((resolve, reject) => {
    child.once('exit', (code) => reject(new Error(`The load generator ended with code ${code}`)))
    child.on('message', (report: LoadReport) => {
      if (report.type === 'measuring') listener?.onStart()
      else if (report.type === 'measured') listener?.onStop()
      else if (report.type === 'done') resolve(report.totals)
      else reject(new Error(report.message))
    })
  }).finally(() => child.kill())
}

/** A server that answers every request with `responseBytes` and looks at nothing; see sink.ts. */
export async function startSink(answerBytes: number): Promise<{ readonly port: number; stop(): void }> {
  const child = fork(join(import.meta.dirname, 'sink.ts'))
  child.send({ responseBytes: answerBytes })
  const port = await new Promise<number>((resolve, reject) => {
    child.once('message', (message: { port: number }) => resolve(message.port))
    child.once('exit', (code) => reject(new Error(`sink.ts ended with code ${code}`)))
  })
  return { port, stop: () => child.disconnect() }
}
