project: my-app
units:
  my-app-web@: 2 # the number of instances
{{#build}}
# A machine runs this in a copy of the sources, and Files= in the units names the result.
build:
  command: bash /srv/build-nextjs.sh
  # The build gets only these variables of "musterctl env".
  variables: [NPM_*, NEXT_PUBLIC_*]
  files:
    - scripts/build-nextjs.sh:/srv/build-nextjs.sh
    - scripts/build-node.sh:/srv/build-node.sh
{{buildRuntime}}
{{/build}}
