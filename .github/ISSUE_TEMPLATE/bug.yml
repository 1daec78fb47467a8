name: Bug
description: Something does not work as the manual says. For a vulnerability, follow SECURITY.md instead.
labels: [bug]
body:
  - type: textarea
    id: problem
    attributes:
      label: What happened, and what did you expect?
      description: For an error of the client, include its code and message.
    validations:
      required: true
  - type: textarea
    id: steps
    attributes:
      label: Steps that show it
      description: A short program or some commands, best against `henge dev`.
    validations:
      required: true
  - type: textarea
    id: versions
    attributes:
      label: Versions
      description: The output of `henge --version` and `node --version`, the system, and the framework if you use an adapter.
    validations:
      required: true
  - type: textarea
    id: cluster
    attributes:
      label: State of the cluster
      description: The output of `henge doctor` and `henge status`, and the nodes' logs. Remove passwords and private data.
      render: text
