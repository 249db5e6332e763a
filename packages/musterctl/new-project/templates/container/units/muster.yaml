project: my-app
{{#clusterBuilds}}
# A machine builds the image. With "local", podman or Docker on your computer does.
images: cluster
{{/clusterBuilds}}
{{^sticky}}
units:
  my-app-web@: 2 # the number of instances
{{/sticky}}
