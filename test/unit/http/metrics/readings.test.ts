import { expect, test } from 'vitest'
import { Metrics } from '../../../../src/foundation/telemetry/index.ts'
import { RecentWindow } from '../../../../src/http/metrics/readings.ts'

test('rates and quantiles forget old values, and a second scraper does not reset them', () => {
  const metrics = new Metrics()
  const window = new RecentWindow(0)
  const at = (seconds: number) => {
    const readings = window.read(metrics.values(), seconds * 1000)
    const { recent, count } = readings.get('time')![0]!
    return { rate: readings.get('events')![0]!.perSecond, p99: recent!.percentile(0.99), count }
  }
  metrics.counter('events').value = 300
  metrics.histogram('time').record(5000)
  expect(at(30)).toEqual({ rate: 10, p99: 5000, count: 1 })
  expect(at(30)).toEqual({ rate: 10, p99: 5000, count: 1 })
  metrics.counter('events').value += 60
  metrics.histogram('time').record(7)
  expect(at(45)).toEqual({ rate: 8, p99: 5000, count: 2 })
  expect(at(60)).toEqual({ rate: 2, p99: 7, count: 2 })
  expect(at(90)).toEqual({ rate: 0, p99: 0, count: 2 })
})
