// suite: nightly
// lab: 240 s
// needs: root:podman
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { resolve } from 'node:path';
import { Cluster } from '@muster/lab/cluster';
import { putFiles } from '@muster/lab/fixtures/podman-cluster';
import { Lab, longLease, untilText } from '@muster/lab/lab';
import { mirrorDebian } from '../packaging/debian-mirror.ts';

// This file follows docs/guides/recipes.md.

jest.setTimeout(300_000);

const root = resolve(import.meta.dirname, '../../../../..');
const units = `${root}/units`;
const page = readFileSync(`${root}/docs/guides/recipes.md`, 'utf8');
const machines = [1, 2];
const lab = new Lab();
const install = 'DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends';
const token = 'Bearer c2VzYW1lc2VzYW1l';
let cluster: Cluster;
let mirror: string;

/** Returns the page's block that begins with `start`, in a form that needs no terminal. */
function block(start: string): string {
  const blocks = [...page.matchAll(/^```\w+\n(.*?)^```$/gms)].map(([, code = '']) => code);
  const found = blocks.find((code) => code.startsWith(start));
  if (found === undefined) throw new Error(`no block of the page begins with ${start}`);
  return found
    .replace('/usr/share/muster/examples', units)
    .replace(/musterctl (apply|data restore)/, '$& --yes');
}

const sh = (commands: string): Promise<string> => lab.sh(1, `set -e; cd /root; ${commands}`);
const onAll = async (commands: string): Promise<string> =>
  (await Promise.all(machines.map((each) => lab.sh(each, commands)))).join('\n');
const processesAndLogs = (): Promise<string> => onAll('ps -eww -o args; journalctl -o cat');

beforeAll(async () => {
  mirror = mkdtempSync('/var/tmp/muster-recipes-');
  const binds = [mirror, units];
  cluster = await Cluster.up(2, { ...longLease, system: 'podman', storage: true, binds }, lab);
  const packages = [...page.matchAll(/ --install (\S+)/g)]
    .flatMap(([, list = '']) => list.split(','))
    .join(' ');
  await mirrorDebian(lab, mirror, `--no-install-recommends ${packages} mariadb-server`);
  await onAll(`apt-get -q update && ${install} ${packages}`);
});

afterAll(async () => {
  await lab.down();
  rmSync(mirror, { recursive: true, force: true });
});

describe('MariaDB', () => {
  let home: number;
  const sql = (text: string): Promise<string> =>
    sh(block('musterctl run blog-db').replace("'SHOW TABLES'", `"${text}" -N`));
  const rows = (): Promise<string> => sql('SELECT GROUP_CONCAT(text ORDER BY text) FROM posts');
  const status = (): Promise<string> => sh('musterctl status || true');

  test('an application on the other machine writes a row', async () => {
    await sh(`printf 'RESTIC_REPOSITORY=/mnt/shared\\nRESTIC_PASSWORD=sesame\\n' |
      musterctl credential set blog-backup.env\n${block('cp -r')}`);
    home = await cluster.waitForActive('blog-db.service', machines, 60_000, 1);
    await putFiles(lab, 1, {
      '/root/blog/write.sh': `MYSQL_PWD=$DB_PASSWORD mariadb -h $DB_HOST -P $DB_PORT -u $DB_USER $DB_NAME \\
        -e "CREATE TABLE posts (text text); INSERT INTO posts VALUES ('one')"`,
      '/root/blog/blog-write.service': `[Service]\nType=oneshot\nExecStart=sh /srv/write.sh
${block('EnvironmentFile=')}[X-Fleet]\nFiles=write.sh:/srv/write.sh\nConflicts=blog-db.service\n`,
    });
    await sh('musterctl apply --yes blog');
    await untilText(rows, 'one');
  });

  test('a restore brings back deleted rows, with a trigger and a procedure', async () => {
    await sql(`CREATE TRIGGER loud BEFORE INSERT ON posts FOR EACH ROW SET NEW.text = UPPER(NEW.text);
      CREATE PROCEDURE post(what text) INSERT INTO posts VALUES (what)`);
    await sh(block('musterctl data backup'));
    await sql('DELETE FROM posts');
    await sh(block('musterctl data restore'));
    await sql("CALL post('two')");
    expect(await rows()).toBe('one,TWO');
  });

  test('status reports a frozen server', async () => {
    await lab.sh(home, 'systemctl kill --kill-whom=main -s STOP blog-db');
    try {
      await untilText(status, /blog-db.*unhealthy/, 120_000);
    } finally {
      await lab.sh(home, 'systemctl kill --kill-whom=main -s CONT blog-db');
    }
  });

  test('it refuses to start without its folder of tables', async () => {
    await lab.sh(home, 'rm -r /var/lib/blog-db/data; systemctl kill -s KILL blog-db');
    await untilText(() => lab.sh(home, 'journalctl -u blog-db'), /data is missing/);
  });

  test('it waits for a restore if all its files are lost', async () => {
    await sh('musterctl stop blog-db');
    await lab.sh(home, 'rm -r /var/lib/private/blog-db');
    await sh('musterctl start --no-block blog-db');
    await untilText(status, /musterctl data restore.* blog-db/);
    await lab.sh(home, 'test ! -e /var/lib/private/blog-db/data');
    await sh(block('musterctl data restore'));
    expect(await rows()).toBe('one');
  });

  test("it runs beside Debian's own service", async () => {
    await lab.sh(home, `${install} mariadb-server && systemctl is-active mariadb`);
    await sh('musterctl restart blog-db');
    expect(await rows()).toBe('one');
  });

  test('the password is in no process list or log', async () => {
    const password = await sh('musterctl run blog-db -- printenv DB_PASSWORD');
    expect(password).toHaveLength(64);
    expect(await processesAndLogs()).not.toContain(password);
  });
});

describe('logs', () => {
  /** The receiver answers with the status in /root/answer, and notes the lines that it confirms. */
  const receiver = `const fs = require('fs');
require('http').createServer(async (request, response) => {
  const { resourceLogs } = await require('stream/consumers').json(request);
  const isKnown = request.headers.authorization === '${token}';
  response.statusCode = isKnown ? Number(fs.readFileSync('/root/answer')) : 401;
  for (const { resource, scopeLogs } of response.statusCode === 200 ? resourceLogs : []) {
    const [{ body, timeUnixNano }] = scopeLogs[0].logRecords;
    const [host, unit] = resource.attributes.map(({ value }) => value.stringValue);
    fs.appendFileSync('/root/received', [timeUnixNano, host, unit, body.stringValue].join(' ') + '\\n');
  }
  response.end('{}');
}).listen(4318);`;
  const startReceiver = 'systemd-run --collect -u receiver node /root/receiver.js';
  const write = (word: string): Promise<string> =>
    onAll(`systemd-run --wait -u ${word} sh -c 'seq -f "${word} \\"%g\\"" 300; sleep 1'`);

  async function untilReceived(word: string): Promise<void> {
    for (const machine of machines) {
      const line = `^[0-9]{19} ${cluster.at(machine).name} ${word}.service ${word} "[0-9]+"$`;
      await untilText(() => sh(`grep -E '${line}' received | sort -u | wc -l`), '300');
    }
  }

  test('the lines of every machine arrive', async () => {
    await putFiles(lab, 1, { '/root/receiver.js': receiver, '/root/answer': '200' });
    await onAll('systemctl disable --now syslog-ng');
    const commands = block('musterctl env set')
      .replace('https://logs.example.com', `http://${(await lab.machine(1)).address}:4318`)
      .replace(/^.*LOGS_AUTHORIZATION$/m, `printf %s '${token}' | $&`);
    await sh(`${startReceiver}\n${commands}`);
    await write('first');
    await untilReceived('first');
  });

  test('no line is lost if the senders restart or are killed during an outage', async () => {
    await sh('systemctl stop receiver; : >received');
    await write('outage');
    await onAll('systemctl restart logs-send');
    await write('restarted');
    await sh(`echo 503 >answer; ${startReceiver}`);
    await untilText(() => sh(block('musterctl logs')), /status_code='503'/);
    await onAll('systemctl kill -s KILL logs-send');
    await write('killed');
    await sh('echo 200 >answer');
    for (const word of ['outage', 'restarted', 'killed']) await untilReceived(word);
    expect(await sh('cat received')).not.toContain('first "1"');
  });

  test('the token is in no process list or log', async () => {
    expect(await processesAndLogs()).not.toContain(token.replace('Bearer ', ''));
  });
});
