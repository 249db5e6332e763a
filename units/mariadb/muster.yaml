# MariaDB with an hourly backup. To use it in your own project, copy the other two files there.
# Each machine needs: apt install mariadb-server-core mariadb-client
project: blog
