# This overlay runs a copy beside production: musterctl apply postgres postgres/archive postgres/staging
environment: staging
units:
  pg-dump.timer: inactive
