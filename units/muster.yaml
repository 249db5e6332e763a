# The examples as a project for three machines: musterctl apply units
project: examples
units:
  web@: 3
  web-announce@: 3
  # Until sync.service.d/repository.conf names a repository:
  sync.service: inactive
  sync.timer: inactive
