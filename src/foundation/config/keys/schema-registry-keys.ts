import { boolean, list } from './keys.ts'

/** The broker keys of the schema registry. */
export const schemaRegistryKeys = {
  schemaRegistryListeners: list('schema.registry.listeners', {
    default: [],
    doc: "Where this broker serves the schema registry's REST API, such as http://:8081 or https://localhost:8081; empty is off. Only Rookery has this key",
  }),
}

/** The topic keys of the schema registry. Kafka lacks them, so a topic lists them only if it sets them. */
export const schemaTopicKeys = {
  keySchemaValidation: boolean('confluent.key.schema.validation', {
    default: false,
    role: 'setting',
    doc: 'Rejects a record unless its key has the id of a schema in the subject TOPIC-key. Needs the schema registry',
  }),
  valueSchemaValidation: boolean('confluent.value.schema.validation', {
    default: false,
    role: 'setting',
    doc: 'Rejects a record unless its value has the id of a schema in the subject TOPIC-value. Needs the schema registry',
  }),
  schemaRegistryStore: boolean('schema.registry.store', {
    default: false,
    role: 'state',
    doc: 'Set on _schemas by the schema registry: the topic cannot be deleted or get more partitions, and rejects ordinary producers',
  }),
}
