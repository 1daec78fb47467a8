name: Feature request
description: Something that Henge or its manual lacks.
labels: [enhancement]
body:
  - type: textarea
    id: goal
    attributes:
      label: What are you trying to do?
      description: Describe the task, and how you solve it today.
    validations:
      required: true
  - type: textarea
    id: proposal
    attributes:
      label: What would you like to write?
      description: A sketch of the call, option or command, if you have one.
