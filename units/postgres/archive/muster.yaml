# This overlay archives all changes to the storage in the secret pg-archive.env: musterctl apply postgres postgres/archive
units:
  pg-archive@.service: 3
  pg-archive@.timer: 3
