# This file is yours. Applying a change restarts the instances in turn.
# max_connections and the other limits that all instances share need "patronictl edit-config" instead.
# The keys that db/patroni.yaml or a layer sets win over these. To override those, ship a file as
# /srv/pg/zz.yaml with Files= in a drop-in.
postgresql:
  parameters:
    # shared_buffers: 1GB
    # log_min_duration_statement: 500ms
