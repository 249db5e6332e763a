project: backup
