project: my-app
units:
  my-app-web@: 2 # the number of instances
