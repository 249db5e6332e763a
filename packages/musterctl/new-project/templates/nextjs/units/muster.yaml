project: my-app
units:
  # The number of instances. Each has its own cache, and a revalidation reaches only one of them.
  # So an application that revalidates needs a shared cacheHandler before it can have more.
  my-app-web@: 1
