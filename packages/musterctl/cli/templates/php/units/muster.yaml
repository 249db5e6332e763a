project: my-app
