/** Kafka's name for the log of the metadata quorum, which no client can read. */
export const metadataTopic = '__cluster_metadata'

export const maxTopicLength = 249
const legal = /^[a-zA-Z0-9._-]+$/

/** The reason why `name` is invalid, if any. The length is limited because it becomes a directory name. */
export function topicNameError(name: string): string | undefined {
  if (name === '') return 'Topic name is empty; expected 1 to 249 characters'
  if (name === '.' || name === '..') return `Topic name ${name} is not allowed`
  if (name.length > maxTopicLength) return `Topic name has ${name.length} characters; expected 1 to ${maxTopicLength}`
  if (!legal.test(name)) {
    return `Topic name ${JSON.stringify(name)} has characters other than ASCII letters, digits, '.', '_' and '-'`
  }
  return undefined
}

export function isLegalTopicName(name: string): boolean {
  return topicNameError(name) === undefined
}
