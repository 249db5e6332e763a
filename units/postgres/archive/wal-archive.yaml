# There is no restore_command, because a replica would wait for the storage before it takes over.
postgresql:
  parameters:
    archive_mode: 'on'
    archive_timeout: 60
    archive_command: /srv/pg-archive/pgbackrest-push %p
