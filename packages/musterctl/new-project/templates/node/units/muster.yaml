project: my-app
units:
  my-app-web@: 2 # the number of instances
{{#build}}
# A machine runs this in a copy of the sources, and Files= in the units names the result.
build:
{{#omitDev}}
  # Remove --omit-dev if the units need the devDependencies.
  command: bash /srv/build-node.sh --omit-dev
{{/omitDev}}
{{^omitDev}}
  command: bash /srv/build-node.sh
{{/omitDev}}
  # The build gets only these variables of "musterctl env".
  variables: [NPM_*, VITE_*]
  files:
    - scripts/build-node.sh:/srv/build-node.sh
{{buildRuntime}}
{{/build}}
