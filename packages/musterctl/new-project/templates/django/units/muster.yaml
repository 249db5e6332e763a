project: my-app
{{^sticky}}
units:
  my-app-web@: 2 # the number of instances
{{/sticky}}
{{#build}}
# A machine runs this in a copy of the sources, and Files= in the units names the result.
build:
  # MODULE=PACKAGE adds the package if the requirements lack the module.
{{#postgres}}
  command: bash /srv/build-python.sh {{requirements}} gunicorn=gunicorn whitenoise=whitenoise 'psycopg,psycopg2=psycopg[binary]'
{{/postgres}}
{{^postgres}}
  command: bash /srv/build-python.sh {{requirements}} gunicorn=gunicorn whitenoise=whitenoise
{{/postgres}}
  # The build gets only these variables of "musterctl env".
  variables: [PIP_*]
  files:
    - scripts/build-python.sh:/srv/build-python.sh
{{/build}}
