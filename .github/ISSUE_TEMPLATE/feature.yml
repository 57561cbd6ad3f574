name: Feature
description: A client, tool or task that Rookery doesn't support
body:
  - type: textarea
    id: task
    attributes:
      label: Task
      description: Your goal, and your present workaround
    validations:
      required: true
  - type: input
    id: kafka
    attributes:
      label: In Apache Kafka
      description: The API, setting or KIP, if Kafka has this feature
