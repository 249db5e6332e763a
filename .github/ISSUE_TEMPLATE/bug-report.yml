name: Bug report
description: muster does something other than its manual says
labels: [bug]
body:
  - type: markdown
    attributes:
      value: |
        Report a vulnerability through a private security advisory instead, as `SECURITY.md` describes.
        Remove secrets, tokens and keys from everything that you paste.
  - type: textarea
    id: problem
    attributes:
      label: What happened, and what did you expect?
    validations:
      required: true
  - type: textarea
    id: steps
    attributes:
      label: Steps to reproduce it
      description: Give the commands with their output, and the smallest unit files that show the problem.
    validations:
      required: true
  - type: textarea
    id: version
    attributes:
      label: Versions
      description: Paste the output of `musterctl version`, and of `systemctl --version` on an affected machine.
      render: text
    validations:
      required: true
  - type: textarea
    id: cluster
    attributes:
      label: The cluster
      description: Which distribution does it run, how many servers and workers has it, and how did you install muster?
  - type: textarea
    id: logs
    attributes:
      label: Status and logs
      description: Paste the output of `musterctl status`, and of `journalctl -u musterd` on an affected machine around that time.
      render: text
