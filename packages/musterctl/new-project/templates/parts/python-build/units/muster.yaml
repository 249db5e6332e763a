# A machine runs this in a copy of the sources, and Files= in the units names the result.
build:
  # MODULE=PACKAGE adds the package if the requirements lack the module.
{{^dataLinks}}
  command: bash /srv/build-python.sh {{requirements}}{{modules}}
{{/dataLinks}}
{{#dataLinks}}
  # The links lead from the read-only folder to the state directory.
  command: |
    bash /srv/build-python.sh {{requirements}}{{modules}}
{{dataLinks}}
{{/dataLinks}}
  # The build gets only these variables of "musterctl env".
  variables: [PIP_*]
  files:
    - scripts/build-python.sh:/srv/build-python.sh
    - scripts/python-project.py:/srv/python-project.py
