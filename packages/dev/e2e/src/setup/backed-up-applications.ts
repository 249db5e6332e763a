import { untilText } from '@muster/lab/lab';
import type { Lab } from '@muster/lab/lab';
import type { Laptop } from './laptop.ts';

/** An application that serves its rows at `NAME.test/rows`, and logs their number at each start. */
export interface Application {
  readonly name: string;
  readonly unit: string;
  readonly files: Readonly<Record<string, string>>;
  /** Returns the command that adds a row from within the unit. */
  readonly insert: (row: string) => string;
}

export const sqliteService: Application = {
  name: 'notes',
  unit: 'notes',
  insert: (row) => `sqlite3 /var/lib/notes/db "insert into notes values ('${row}')"`,
  files: {
    'muster.yaml': 'project: notes',
    'server.js': `const sql = (text) => require('child_process').execFileSync('sqlite3', ['/var/lib/notes/db', text]);
console.log('rows at start: ' + sql('create table if not exists notes (text); select count(*) from notes'));
require('http').createServer((_, res) => res.end(sql('select * from notes'))).listen(process.env.PORT);`,
    'notes.service': `[Service]
ExecStart=node /srv/server.js
StateDirectory=notes
EnvironmentFile=%t/muster/machine.env
[X-Fleet]
Files=server.js:/srv/server.js
Ports=auto
Route=http://notes.test
Sticky=yes
Backup=yearly
BackupStop=yes
MinReadySec=0
DrainSec=1s`,
  },
};

export const composeProject: Application = {
  name: 'wiki',
  unit: 'wiki-web',
  insert: (row) => `sh -c 'echo ${row} >>/data/rows'`,
  files: {
    'compose.yaml': `name: wiki
services:
  web:
    image: registry.test:5000/web:1
    init: true
    command: [sh, -c, 'touch /data/rows; echo "rows at start: $$(wc -l </data/rows)"; exec httpd -f -h /data']
    volumes: ['data:/data']
    restart: always
    x-muster: { Route: 'http://wiki.test 80', Backup: yearly, BackupStop: 'yes', MinReadySec: 0, DrainSec: 1s }
volumes:
  data:`,
  },
};

export function writeOnLaptop(laptop: Laptop, path: string, text: string): Promise<string> {
  return laptop.sh(`mkdir -p $(dirname ${path}); echo ${btoa(`${text}\n`)} | base64 -d >${path}`);
}

export function insertRow(laptop: Laptop, { unit, insert }: Application, row: string) {
  return laptop.sh(`musterctl run ${unit} -- ${insert(row)}`);
}

export function untilRows(laptop: Laptop, address: string, { name }: Application, rows: string) {
  const get = `curl -sS -m 10 -H 'Host: ${name}.test' http://${address}/rows || true`;
  return untilText(() => laptop.sh(get), rows);
}

/** Deploys the application, and backs it up with the row `one`. */
export async function deployAndBackUp(laptop: Laptop, address: string, app: Application) {
  for (const [file, text] of Object.entries(app.files))
    await writeOnLaptop(laptop, `${app.name}/${file}`, text);
  await laptop.sh(`musterctl apply --yes --timeout 10m ${app.name}`);
  await untilRows(laptop, address, app, '');
  await insertRow(laptop, app, 'one');
  await laptop.sh(`musterctl data backup ${app.unit}`);
}

/** Returns the different numbers of rows with which the application has started on these machines. */
export async function rowsAtStarts(lab: Lab, machines: readonly number[], { unit }: Application) {
  const logs = await Promise.all(
    machines.map((each) => lab.sh(each, `journalctl -qo cat -u ${unit}`)),
  );
  return [...new Set(logs.join('\n').match(/(?<=^rows at start: )\d+/gm))].map(Number);
}
