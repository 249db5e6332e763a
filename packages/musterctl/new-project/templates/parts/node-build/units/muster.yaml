# A machine runs this in a copy of the sources, and Files= in the units names the result.
build:
{{#member}}
  # The root of the workspace has the lock file and the other packages.
  source: {{root}}
{{/member}}
{{#hasPlaceholderUrl}}
  # The build gets a DATABASE_URL that leads nowhere, because Prisma and others need it to be set.
{{/hasPlaceholderUrl}}
{{#omitDev}}
  # Remove --omit-dev if the units need the devDependencies.
  command: {{buildExports}}bash /srv/{{buildScript}}{{buildOptions}} --omit-dev
{{/omitDev}}
{{^omitDev}}
  command: {{buildExports}}bash /srv/{{buildScript}}{{buildOptions}}
{{/omitDev}}
  # The build gets only these variables of "musterctl env".
  variables: [{{buildVariables}}]
  files:
    - scripts/build-node.sh:/srv/build-node.sh
{{buildRuntime}}
