import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { registry } from '@muster/lab/fixtures/podman-cluster';
import type { Lab } from '@muster/lab/lab';

export const debianImage = `${registry}/debian:1`;

/** Pushes an image with this system's PostgreSQL, Redis, nginx and Caddy, and the lab's BusyBox. */
export async function pushDebianImage(lab: Lab): Promise<void> {
  const copy = `set -e; root=/proc/${(await lab.machine(1)).pid}/root/var/tmp/image; mkdir -p $root/bin
    pg=$(ls -d /usr/lib/postgresql/* | tail -n 1)
    programs=$(echo $pg/bin/{postgres,initdb,psql,pg_isready} /usr/bin/{redis-cli,redis-check-rdb,caddy} /usr/sbin/nginx)
    cp -RL --parents $programs $(ldd $programs | grep -oP '\\s\\K/\\S+' | sort -u) $root
    cp -R --parents $pg/lib/{plpgsql,dict_snowball}.so /usr/share/postgresql /usr/share/zoneinfo/Etc $root
    ln -s $programs $root/bin; ln -s redis-check-rdb $root/bin/redis-server`;
  await promisify(execFile)('bash', ['-c', copy]);
  await lab.sh(
    1,
    `set -e; cd /var/tmp/image; cp /bin/busybox bin; chroot . /bin/busybox --install -s /bin
     mkdir -p etc data shared var/lib/nginx var/log/nginx; mkdir -pm 1777 tmp var/run/postgresql; chown 70:70 data
     printf 'root:x:0:0::/:\\npostgres:x:70:70::/:\\n' >etc/passwd; echo root:x:0: >etc/group
     tar -c . | podman import -q - ${debianImage}; podman push -q --compression-level 1 ${debianImage}`,
  );
}

const common = `x-common: &common
  image: ${debianImage}
  init: true
  restart: unless-stopped
volumes: { data: , shared: }
services:`;

const postgres = `
  db:
    <<: *common
    user: postgres
    stop_signal: SIGINT
    environment: [PGDATA=/data, 'PGPASSWORD=\${PASSWORD}']
    entrypoint: [sh, -ec]
    command:
      - |
        if ! test -e /data/PG_VERSION; then
          echo "$$PGPASSWORD" >/tmp/password
          initdb --no-sync --pwfile=/tmp/password
          echo 'host all all all scram-sha-256' >>/data/pg_hba.conf
        fi
        exec postgres -h '*'
    volumes: [data:/data]
    healthcheck: { test: [CMD, pg_isready], interval: 3s, start_period: 5m }
  migrate:
    image: ${debianImage}
    environment: &login { PGHOST: db, PGUSER: postgres, PGPASSWORD: $PASSWORD }
    command: psql -c 'CREATE TABLE IF NOT EXISTS notes (note text)'
    depends_on: { db: { condition: service_healthy } }
  worker:
    <<: *common
    environment: *login
    command: sh -c 'while sleep 1; do psql -Atc "TABLE notes" >/shared/new && mv /shared/new /shared/notes; done'
    volumes: [shared:/shared]
    depends_on: { migrate: { condition: service_completed_successfully } }`;

const redis = `
  db:
    <<: *common
    command: redis-server --dir /data --appendonly yes --appendfsync always --save "" --requirepass '\${PASSWORD}'
    volumes: [./redis:/data]
    healthcheck:
      test: redis-cli -a '\${PASSWORD}' ping | grep PONG
      interval: 3s
      start_period: 5m
  worker:
    <<: *common
    environment: { REDISCLI_AUTH: $PASSWORD }
    command: sh -c 'while sleep 1; do redis-cli -h db lrange notes 0 -1 >/shared/new && mv /shared/new /shared/notes; done'
    volumes: [shared:/shared]
    depends_on: { db: { condition: service_healthy } }`;

const route = (name: string): string => `
    ports: ['3000:80']
    x-muster: { Route: 'http://${name}.test', Check: /version, MinReadySec: 1 }
`;

const sql = {
  write: (note: string) => `psql -qc "INSERT INTO notes VALUES ('${note}')"`,
  read: "psql -Atc 'TABLE notes'",
};

/**
 * In each application, a worker copies notes from a database to a volume, which a web server
 * serves beside its version. The web server of the version `bad` ends at once.
 */
export const applications = [
  {
    name: 'notes',
    ...sql,
    files: (version: string) => ({
      'compose.yaml': `name: notes\n${common}${postgres}
  web:
    build: web
    init: true
    volumes: [shared:/www/shared:ro]${route('notes')}`,
      'web/version': version,
      'web/Dockerfile': `FROM ${registry}/web:1\nCOPY version /www/\nCMD ["/bin/busybox", "${version === 'bad' ? 'false' : 'httpd'}", "-fh", "/www"]\n`,
    }),
  },
  {
    name: 'queue',
    write: (note: string) => `redis-cli -h db rpush notes ${note}`,
    read: 'redis-cli -h db lrange notes 0 -1',
    files: (version: string) => ({
      'compose.yaml': `name: queue\n${common}${redis}
  web:
    <<: *common
    command: nginx -c /nginx.conf
    volumes: [shared:/www/shared:ro, ./nginx.conf:/nginx.conf]${route('queue')}`,
      'nginx.conf': `daemon ${version === 'bad' ? 'bad' : 'off'}; user root; events {}
        http { server { root /www; location /version { return 200 "${version}"; } } }`,
    }),
  },
  {
    name: 'files',
    ...sql,
    files: (version: string) => ({
      'compose.yaml': `name: files\n${common}${postgres}
  web:
    <<: *common
    command: caddy ${version === 'bad' ? 'bad' : 'file-server'} --root /www
    configs: [{ source: version, target: /www/version }]
    volumes: [shared:/www/shared]${route('files')}configs: { version: { content: '${version}' } }\n`,
    }),
  },
] as const;
