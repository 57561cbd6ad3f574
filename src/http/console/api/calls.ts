import { changeAcls, previewAcls } from './acl-changes.ts'
import { clients } from './clients.ts'
import { cluster, consoles, disks, settings, status, trouble } from './cluster.ts'
import { schemaExample } from './encoding.ts'
import { deleteGroup, group, groups, previewReset, resetOffsets } from './groups.ts'
import { home } from './home.ts'
import { findJob } from './job-search.ts'
import { download, message } from './message.ts'
import { messages, produce } from './messages.ts'
import { clearQueue, previewClear } from './queue-clearing.ts'
import { cancelJobById, changeJob, discardJobs, pauseQueue, queue, queues, retryJobs } from './queues.ts'
import { reassignments } from './reassignments.ts'
import { deleteSchema, previewSchema, registerSchema, setCompatibility } from './schema-changes.ts'
import { subject, subjects } from './schemas.ts'
import { acls, users } from './security.ts'
import { addPartitions, alterTopic, createTopic, deleteTopic, emptyTopic, previewAlterTopic } from './topic-changes.ts'
import { topic, topicIdentity, topics, topicUsage } from './topics.ts'
import { traffic } from './traffic.ts'
import { transactions } from './transactions.ts'

/** Calls that only read. */
export const questions = {
  status,
  home,
  trouble,
  cluster,
  consoles,
  clients,
  disks,
  traffic,
  reassignments,
  settings,
  topics,
  topicUsage,
  topic,
  topicIdentity,
  previewAlterTopic,
  messages,
  message,
  download,
  groups,
  group,
  previewReset,
  queues,
  queue,
  findJob,
  previewClear,
  subjects,
  subject,
  schemaExample,
  transactions,
  users,
  acls,
  previewAcls,
}

/** Calls that a read-only console refuses. */
export const changes = {
  createTopic,
  deleteTopic,
  emptyTopic,
  addPartitions,
  alterTopic,
  produce,
  resetOffsets,
  deleteGroup,
  retryJobs,
  discardJobs,
  changeJob,
  cancelJobById,
  pauseQueue,
  clearQueue,
  // It changes nothing, but a read-only console has no reason to check passwords.
  previewSchema,
  registerSchema,
  deleteSchema,
  setCompatibility,
  changeAcls,
}

/** The calls that change something. */
export type ChangeName = Exclude<keyof typeof changes, 'previewSchema'>

type Calls = typeof questions & typeof changes

/** The response of each call, for the page. */
export type Responses = { [Name in keyof Calls]: Awaited<ReturnType<Calls[Name]>> }
