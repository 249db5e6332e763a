# This folder is a layer on the proxy: musterctl apply proxy floating-ip
project: proxy
