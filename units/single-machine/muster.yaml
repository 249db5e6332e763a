# A layer for a cluster of one machine, which has room for only one web server:
#
#   musterctl apply units units/single-machine
units:
  web@: 1
  web-announce@: 1
