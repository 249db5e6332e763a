# Sends every machine's journal to an outside service. Set the variables that logs-send.service
# lists, and apply this folder. Each machine needs: apt install syslog-ng-core syslog-ng-mod-http
project: logs
