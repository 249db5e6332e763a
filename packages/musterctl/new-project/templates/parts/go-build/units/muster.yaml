# A machine runs this in a copy of the sources, and Files= in the units names the result.
build:
  # NAME=PACKAGE builds the package as bin/NAME.
{{^dataLinks}}
  command: bash /srv/build-go.sh {{programs}}
{{/dataLinks}}
{{#dataLinks}}
  # The links lead from the read-only folder to the state directory.
  command: |
    bash /srv/build-go.sh {{programs}}
{{dataLinks}}
{{/dataLinks}}
  # The build gets only these variables of "musterctl env".
  variables: [CGO_ENABLED, GOFLAGS, GONOSUMDB, GOPRIVATE, GOPROXY, GOTOOLCHAIN]
  files:
    - scripts/build-go.sh:/srv/build-go.sh
