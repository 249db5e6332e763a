# This folder is an overlay on the proxy: musterctl apply proxy floating-ip
project: proxy
