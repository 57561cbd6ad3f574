/**
 * http/metrics: /metrics in Prometheus's text format. It loads with the first scrape.
 *
 *   *-metrics.ts       every metric, declared once; `npm run docs` makes docs/reference/metrics.md of them
 *   declare.ts         the functions that the declarations use
 *   scraper.ts         collects a `Scrape`: the metrics' values, the censuses of partitions and groups, the disks
 *   text-format.ts     writes it
 *   metrics-route.ts   shares it between clients
 *
 * Invariants:
 * - Series by topic, partition and group are derived from live state in each scrape, so they end with their subject.
 * - A scrape yields to the event loop every few milliseconds, and waits for nothing without a time limit.
 * - Each kafka_topic_* and kafka_consumergroup_* series comes from one node, so sums over a cluster are right.
 */
export { MetricsRoute, metricSections } from './metrics-route.ts'
export { contentType, labelText } from './text-format.ts'
