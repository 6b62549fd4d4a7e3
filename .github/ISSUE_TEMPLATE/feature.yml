name: Feature
description: Something that your program needs is missing.
labels: [enhancement]
body:
  - type: textarea
    id: need
    attributes:
      label: What does your program need to do?
      description: ROADMAP.md lists what is planned.
    validations:
      required: true
  - type: textarea
    id: today
    attributes:
      label: What do you do today instead, and how do other systems solve it?
