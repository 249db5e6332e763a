project: my-app
{{^sticky}}
units:
  my-app-web@: 2 # the number of instances
{{/sticky}}
