name: Bug
description: Rookery fails, or responds differently than Apache Kafka
body:
  - type: markdown
    attributes:
      value: Report a vulnerability privately, as SECURITY.md says. Remove passwords and records from what you paste here.
  - type: textarea
    id: steps
    attributes:
      label: Steps
      description: The commands, settings or test that show the bug. For a simulation, the replay command.
    validations:
      required: true
  - type: textarea
    id: result
    attributes:
      label: Result, and expected result
      description: If you tried Apache Kafka, say what it does.
    validations:
      required: true
  - type: input
    id: versions
    attributes:
      label: Versions
      description: Rookery (`rookery --version`), Node, operating system and client library
    validations:
      required: true
  - type: textarea
    id: output
    attributes:
      label: Output of `rookery doctor`, and the nodes' logs
      description: If records are missing or damaged, copy the data directories before you repair anything.
      render: text
