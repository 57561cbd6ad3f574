import { clusterRules } from './cluster.ts'
import { groupRules } from './groups.ts'
import { jobRules } from './jobs.ts'
import type { AuditRule } from './rule.ts'
import { topicRules } from './topics.ts'

/** By API key. `unit/broker/api/audit/rules.test.ts` fails for an API that has neither a rule nor a reason to have none. */
export const auditRules: ReadonlyMap<number, AuditRule> = new Map(
  [...topicRules, ...groupRules, ...jobRules, ...clusterRules].map((rule) => [rule.api.key, rule]),
)
