project: my-app
units:
  my-app-web@: 1 # the number of instances
