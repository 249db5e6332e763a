# The examples as a project for three machines: musterctl apply units
project: examples
units:
  web@: 3
  web-announce@: 3
