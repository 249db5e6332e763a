// lab: 90 s
// needs: caddy nginx postgresql redis root:podman
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import type { Cluster } from '@muster/lab/cluster';
import { podmanCluster, putFiles, registry } from '@muster/lab/fixtures/podman-cluster';
import { Lab, testLabName, untilText } from '@muster/lab/lab';
import { applications, debianImage, pushDebianImage } from './compose-applications.ts';

jest.setTimeout(900_000);

type Application = (typeof applications)[number];

const lab = new Lab(testLabName('cps'));
const password = 'sword %40 $x "y" #z';
const [notes, , files] = applications;
let cluster: Cluster;

const ctl = (args: string): Promise<string> => lab.sh(1, `cd /srv && musterctl ${args} 2>&1`);
const put = (folder: string, texts: Record<string, string>): Promise<void> =>
  putFiles(
    lab,
    1,
    Object.fromEntries(
      Object.entries(texts).map(([name, text]) => [`/srv/${folder}/${name}`, text]),
    ),
  );
const request = (host: string, path: string): string =>
  `busybox wget -qO- --header 'Host: ${host}.test' http://127.0.0.1${path}`;
const get = (host: string, path: string): Promise<string> => lab.sh(1, request(host, path));
const run = (project: string, command: string): Promise<string> =>
  lab.sh(1, `musterctl run ${project}-worker -- ${command}`);
const machineOf = async (unit: string): Promise<number> =>
  (await cluster.running([unit]))[0]?.machine ?? 0;

async function deploy({ name, files: filesOf }: Application, version: string, flags = '') {
  await put(name, { ...filesOf(version), '.env': `PASSWORD='${password}'\n` });
  return ctl(`apply --yes --timeout 10m ${flags} ${name}/compose.yaml`);
}

async function expectData({ name, read }: Application): Promise<void> {
  await untilText(() => run(name, read), name);
  await untilText(() => get(name, '/shared/notes'), name);
  expect(await get(name, '/shared/upload')).toBe('kept');
}

beforeAll(async () => {
  cluster = await podmanCluster(2, lab);
  await pushDebianImage(lab);
  const proxy = readFileSync(
    resolve(import.meta.dirname, '../../../../../units/proxy/proxy.service'),
    'utf8',
  );
  await put('proxy', { 'proxy.service': proxy });
  await ctl('start proxy/proxy.service');
  await ctl(`cordon ${cluster.at(2).id}`);
});
afterAll(() => lab.down());

describe.each(
  applications.map((app) => [app.name + (app === notes ? '' : ' [nightly]'), app] as const),
)('%s', (_, app) => {
  const { name } = app;

  test('it runs, and neither plan nor unit shows its password', async () => {
    const said = await deploy(app, 'one');
    expect(said + (await ctl(`cat ${name}-db`))).not.toMatch(/sword %|is not set/);
    expect(await get(name, '/version')).toBe('one');
    await run(name, app.write(name));
    await run(name, "sh -c 'echo kept >/shared/upload'");
    await expectData(app);
    await ctl(`plan --exit-code ${name}`);
  });

  test('an update fails no request, and a bad version is undone [nightly]', async () => {
    const database = await cluster.running([`${name}-db.service`]);
    const visit = `{ ${request(name, '/version')} || echo failed; echo; } >>/srv/${name}.log`;
    await put(name, { visit: `while sleep 0.2; do ${visit}; done` });
    await lab.sh(1, `systemd-run -q -u visit-${name} sh /srv/${name}/visit`);
    const said = await deploy(app, 'two');
    expect(said.includes('restart it in place')).toBe(app === files);
    await untilText(() => lab.sh(1, `uniq /srv/${name}.log`), /two/);
    expect(await lab.sh(1, `uniq /srv/${name}.log; systemctl stop visit-${name}`)).toBe('one\ntwo');
    await expect(deploy(app, 'bad', '--no-atomic')).rejects.toThrow('is stuck at revision 3');
    await ctl(`rollout undo --yes ${name}`);
    expect(await get(name, '/version')).toBe('two');
    expect(await cluster.running([`${name}-db.service`])).toEqual(database);
    await expectData(app);
  });

  test('a staging copy has its own data [nightly]', async () => {
    await deploy(app, 'three', '--env staging');
    await run(`staging-${name}`, app.write('trial'));
    await untilText(() => get(`staging.${name}`, '/shared/notes'), 'trial');
    await ctl(`destroy --yes --project staging-${name}`);
    await expectData(app);
  });
});

describe('[nightly]', () => {
  test('two projects on one machine do not reach each other', async () => {
    const address = await lab.sh(1, 'podman exec systemd-files-db hostname -i');
    expect(await run('files', `pg_isready -h ${address}`)).toContain('accepting connections');
    await expect(run('notes', `pg_isready -h ${address}`)).rejects.toThrow('no response');
  });

  test('the projects move with their volumes, and survive a power cut', async () => {
    await ctl(`uncordon ${cluster.at(2).id}`);
    for (const app of applications) {
      await ctl(`move --with-data ${app.name}-db ${cluster.at(2).id}`);
      expect(await machineOf(`${app.name}-web.service`)).toBe(2);
      await expectData(app);
    }
    await lab.kill(2);
    await lab.boot(2);
    await cluster.settled();
    for (const app of applications) await expectData(app);
    await ctl(`move --with-data notes-db ${cluster.at(1).id}`);
    await expectData(notes);
  });

  test('the written units change nothing', async () => {
    await put('notes', notes.files('two'));
    await ctl('plan --write-units notes && rm notes/compose.yaml');
    await ctl('plan --exit-code notes');
    for (const { name } of applications) await ctl(`destroy --yes --project ${name}`);
  });

  test('a failed migration with Once leaves its dependent running', async () => {
    const apply = async (status: number): Promise<string> => {
      const common = { image: `${registry}/web:1`, init: true, environment: { status } };
      const migrate = { ...common, command: `sh -c 'exit ${status}'`, 'x-muster': { Once: 'yes' } };
      const depends_on = { migrate: { condition: 'service_completed_successfully' } };
      const services = { migrate, web: { ...common, user: '1000', depends_on } };
      await put('once', { 'compose.yaml': JSON.stringify({ name: 'once', services }) });
      return ctl('apply --yes --atomic once');
    };
    await apply(0);
    const before = await cluster.running(['once-web.service']);
    await expect(apply(1)).rejects.toThrow('The units of revision 1 are back');
    expect(before).toHaveLength(1);
    expect(await cluster.running(['once-web.service'])).toEqual(before);
  });

  test('odd values arrive unchanged, and a project without data fails over whole', async () => {
    const odd = [
      '',
      ';',
      ' a  b ',
      `"q" 'r' \`s\``,
      '%n %% p%40',
      '$A ${B}',
      'a\n[X]\nb=\\',
      '#\\n',
    ];
    const plain = odd.map((text) => text.replaceAll('$', '$$$$'));
    const values = [...plain, ...odd.map((_, i) => `\${S${i}}`)];
    const services = {
      odd: {
        depends_on: ['web'],
        image: debianImage,
        init: true,
        entrypoint: ['sh', '-c', 'printf "%s|" "$$@" >/args; exec sleep 1d', '-'],
        command: values,
        environment: values.map((text, i) => `V${i}=${text}`),
      },
      web: { image: `${registry}/web:1`, init: true },
    };
    await put('plain', {
      'compose.yaml': JSON.stringify({ name: 'plain', services }),
      '.env': plain.map((text, i) => `S${i}=${JSON.stringify(text)}\n`).join(''),
    });
    const { id } = cluster.at(1);
    await ctl(`cordon ${id} && musterctl apply --yes plain && musterctl uncordon ${id}`);
    const print = `cat /args; printf "%s|" ${values.map((_, i) => `"$V${i}"`).join(' ')}`;
    const seen = await lab.sh(2, `podman exec systemd-plain-odd sh -c '${print}'`);
    expect(seen).toBe(`${odd.join('|')}|`.repeat(4));
    await lab.kill(2);
    await untilText(() => lab.sh(1, 'podman exec systemd-plain-odd wget -qO- web'), '1');
  });
});
