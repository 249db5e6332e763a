# This overlay lets a second shop run beside the first, even on one machine with two CPUs.
# Its database has another port, and it reserves no CPU, so that production's updates still fit.
environment: staging
units:
  shop-web@: 1
