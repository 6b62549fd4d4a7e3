name: Bug
description: Something does not do what the pages say.
labels: [bug]
body:
  - type: markdown
    attributes:
      value: Report a security weakness privately, as SECURITY.md says. Remove payloads, session ids and keys from what you paste.
  - type: textarea
    id: what
    attributes:
      label: What did you do, what did you expect, and what happened?
      description: A folder that shows it with `spillway up` helps most.
    validations:
      required: true
  - type: input
    id: versions
    attributes:
      label: Versions
      description: Those of the library or Python client, of the sidecar, and of Node or Kubernetes.
    validations:
      required: true
  - type: textarea
    id: output
    attributes:
      label: The output of `spillway status`, and in a cluster that of `spillway check`
      render: text
