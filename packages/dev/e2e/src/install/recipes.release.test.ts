// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { readFileSync } from 'node:fs';
import { basename, resolve } from 'node:path';
import { parse } from 'yaml';
import { pushImage, putFiles, registry, startRegistry } from '@muster/lab/fixtures/podman-cluster';
import { Lab, untilText } from '@muster/lab/lab';
import { sequenceIn } from '@muster/lab/testing/sequence';

// `npm run test:recipes` runs this file. The tunnel gives the machines the addresses of the pages.

jest.setTimeout(900_000);

const { TEST_RECIPE_DEBS: debs = '', TEST_RECIPE_TOOLS: tools = '' } = process.env;
const machines = [1, 2, 3];
const lab = new Lab();
const test = sequenceIn(lab);
/** These are the placeholders of the pages, with what the lab has in their place. */
const words = new Map<string, string>();

/** Each recipe is in this guide, from the first heading with this word on. */
const recipes = {
  ci: { guide: 'environments', word: 'CI' },
  compose: { guide: 'compose', word: 'Deploy' },
  provisioning: { guide: '../start/install', word: 'cloud-init' },
  sops: { guide: '../../units/sops/README', word: 'sops' },
  wireguard: { guide: '../start/install', word: 'WireGuard' },
};
type Recipe = keyof typeof recipes;

/** Returns the recipe's block of code that begins with `start`. */
function block(recipe: Recipe, start: string): string {
  const { guide, word } = recipes[recipe];
  const page = readFileSync(
    resolve(import.meta.dirname, `../../../../../docs/guides/${guide}.md`),
    'utf8',
  );
  const [text = ''] = new RegExp(`^#+ .*${word}[^]*`, 'm').exec(page) ?? [];
  const blocks = [...text.matchAll(/^```\w+\n(.*?)^```$/gms)].map(([, code = '']) => code);
  const found = blocks.find((code) => code.startsWith(start));
  if (found === undefined) throw new Error(`no block of the ${recipe} recipe begins with ${start}`);
  return found.replace(/\w+/g, (word) => words.get(word) ?? word);
}

function copyFiles(recipe: Recipe, paths: readonly string[], machine = 1): Promise<void> {
  const files = paths.map((path) => [resolve('/srv', path), block(recipe, `# ${path}\n`)]);
  return putFiles(lab, machine, Object.fromEntries(files));
}

/** Copies a file below units/ into a folder below /srv, and fills in its placeholders. */
function copyExample(path: string, folder: string): Promise<void> {
  const text = readFileSync(resolve(import.meta.dirname, '../../../../../units', path), 'utf8');
  const filled = text.replace(/\w+/g, (word) => words.get(word) ?? word);
  return putFiles(lab, 1, { [resolve('/srv', folder, basename(path))]: filled });
}

/** Runs commands on the first machine, which also plays the user's own computer. */
function work(commands: string): Promise<string> {
  const environment = `HOME=/root LC_ALL=C.UTF-8 ANSIBLE_PIPELINING=1 PATH=$PATH:${tools}/bin`;
  return lab.sh(1, `set -e; cd /srv; export ${environment}\n${commands}`);
}

async function offer(name: string, path: string): Promise<void> {
  words.set(`${name}_URL`, `http://10.0.0.1:81/${name}`);
  words.set(
    `${name}_SHA256`,
    await work(`ln -s ${path} www/${name}; sha256sum ${path} | cut -c-64`),
  );
}

const onAll = (command: string) => Promise.all(machines.map((each) => lab.sh(each, command)));
const tokenIn = (output: string): string => /muster1_\w+/.exec(output)?.[0] ?? '';
const listed = (): Promise<string> => work('musterctl list-machines --fields ip,metadata');

beforeAll(async () => {
  if (debs === '' || tools === '') throw new Error('run this file with npm run test:recipes');
  await lab.package();
  await lab.up(machines.length, { system: 'podman', etcd: 0, binds: [debs, tools] });
  const { address } = await lab.machine(1);
  await onAll(`set -e; : >/etc/apt/sources.list
    DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends ${debs}/*.deb
    systemctl start ssh
    echo ${address} registry.test >>/etc/hosts
    printf '[[registry]]\\nlocation="${registry}"\\ninsecure=true\\n' >/etc/containers/registries.conf.d/lab.conf`);
  const key = await work(`mkdir -p www ~/.ssh; systemd-run -q busybox httpd -f -p 81 -h /srv/www
    for i in ${machines.join(' ')}; do echo 10.0.0.$i m$i; done >>/etc/hosts
    echo StrictHostKeyChecking accept-new >~/.ssh/config
    ssh-keygen -q -N '' -f ~/.ssh/id_ed25519; cat ~/.ssh/id_ed25519.pub`);
  await onAll(`mkdir -p /root/.ssh; echo '${key}' >/root/.ssh/authorized_keys`);
});

afterAll(() => lab.down());

test('WireGuard connects the machines', async () => {
  const keys = await onAll(block('wireguard', '(umask'));
  const path = '/etc/wireguard/wg0.conf';
  const [own = '', peer = ''] = block('wireguard', `# ${path}`).split(/(?=\[Peer])/);
  const peers = (await lab.status()).machines.map(({ machine, address }) =>
    peer
      .replace('PUBLIC_KEY_OF_M2', keys[machine - 1] ?? '')
      .replace('PUBLIC_ADDRESS_OF_M2', address)
      .replace('10.0.0.2', `10.0.0.${machine}`),
  );
  for (const machine of machines) {
    const others = peers.filter((_, index) => index !== machine - 1).join('');
    await putFiles(lab, machine, { [path]: own.replace('10.0.0.1', `10.0.0.${machine}`) + others });
    const dropIn = '/etc/systemd/system/wg-quick@wg0.service.d/muster.conf';
    await copyFiles('wireguard', [dropIn], machine);
    await lab.sh(machine, block('wireguard', 'systemctl'));
  }
  expect(await work('ssh m3 hostname')).toBe((await lab.machine(3)).name);
});

test('Ansible makes a cluster, and logs no token', async () => {
  await copyFiles('provisioning', ['inventory.ini', 'cluster.yml']);
  await work(`ln -s /opt/muster/muster.deb .; sed -i '/^m[23]/d; s/4/2/g' inventory.ini`);
  const output = await work(`export ANSIBLE_VERBOSITY=1; ${block('provisioning', 'ansible-')}`);
  await untilText(listed, /10\.0\.0\.2\s.*muster-role=worker/);
  expect(tokenIn(output + (await onAll('journalctl -o cat')).join(''))).toBe('');
});

test('the user data are valid, and their commands wait for a server', async () => {
  words.set('TOKEN', tokenIn(await work('musterctl token create worker --valid 1h')));
  await offer('DEB', '/opt/muster/muster.deb');
  const text = block('provisioning', '#cloud-config');
  await putFiles(lab, 1, { '/srv/user-data.yaml': text });
  await work(`check-jsonschema --schemafile ${debs}/cloud-config.json user-data.yaml`);
  const data: { write_files: { path: string; content: string }[]; runcmd: string[] } = parse(text);
  for (const { path, content } of data.write_files) await putFiles(lab, 3, { [path]: content });
  await work('systemctl stop musterd');
  // The second machine is a worker here.
  const script = data.runcmd.join('\n').replace(',10.0.0.2', '');
  const joined = lab.try(3, `exec 2>/root/errors; ${script}`);
  await untilText(() => lab.sh(3, 'cat /root/errors'), /10\.0\.0\.1/);
  await work('systemctl start musterd');
  expect(await joined).toMatchObject({ status: 0 });
  await untilText(listed, /10\.0\.0\.3\s.*muster-role=worker/);
  await lab.sh(3, 'musterctl leave --yes');
});

test('a second run of Ansible changes only the new machine', async () => {
  await work(`sed -i '/^m1/a m3 address=10.0.0.3' inventory.ini`);
  const output = await work('ansible-playbook -i inventory.ini cluster.yml');
  expect(output.match(/^m\d(?= .*changed=0)/gm)).toEqual(['m1', 'm2']);
  await untilText(listed, /10\.0\.0\.3\s.*muster-role=server/);
});

test('the tunnel outlasts a reboot, and the command that adds peers', async () => {
  const run = (): Promise<string> => lab.sh(3, 'systemctl show -P InvocationID musterd');
  const before = await run();
  await lab.try(3, 'systemctl reboot');
  await untilText(run, new RegExp(`^(?!${before})\\w+$`));
  await lab.sh(3, 'bash -c "wg addconf wg0 <(wg-quick strip wg0)"');
  expect(await lab.sh(3, 'wg show wg0 private-key | cmp - /etc/wireguard/key')).toBe('');
  await untilText(() => lab.sh(3, 'musterctl list-machines'), /10\.0\.0\.3/);
});

test('sops sets a credential, and only a new value restarts its unit', async () => {
  const unit = '[Service]\nLoadCredential=shop-password\nExecStart=sleep infinity\n';
  const { id } = await lab.machine(1);
  await putFiles(lab, 1, { '/srv/user.service': `${unit}[X-Fleet]\nMachineID=${id}\n` });
  await copyExample('sops/set-secrets.sh', '.');
  const state = (): Promise<string> =>
    work('systemctl show -P MainPID user; cat /run/credstore/shop-password');
  await work(`${block('sops', 'export')}${block('sops', 'printf')}sh set-secrets.sh`);
  await work('musterctl start user.service');
  const first = await state();
  expect(first).toMatch(/^[1-9]\d*\n[\da-f]{48}$/);
  await work('sh set-secrets.sh');
  await expect(work('HOME=/nonexistent sh set-secrets.sh')).rejects.toThrow('--allow-empty');
  expect(await state()).toBe(first);
  await work(`${block('sops', 'printf')}sh set-secrets.sh`);
  const [pid, value] = (await state()).split('\n');
  expect(first.split('\n')).not.toContain(pid);
  expect(value).toBe(await work('sops decrypt secrets/shop-password.sops'));
  await work('musterctl destroy user && musterctl credential remove shop-password');
});

test('the containers of the Compose file find each other, and have a name in the tunnel', async () => {
  await putFiles(lab, 1, {
    '/etc/docker/registry/config.yml':
      'version: 0.1\nstorage: { inmemory: {} }\nhttp: { addr: ":5000" }\n',
  });
  await startRegistry(lab);
  for (const tag of ['1', 'db']) await pushImage(lab, tag);
  await work(
    `podman pull -q ${registry}/web:db; podman push -q ${registry}/web:db ${registry}/db:1`,
  );
  await copyFiles('compose', ['wiki/compose.yaml']);
  await putFiles(lab, 1, { '/srv/wiki/.env': 'DB_PASSWORD=sword\n' });
  const [apply = ''] = block('compose', '$ musterctl apply').split('\n');
  await work(`musterctl lint wiki\n${apply.replace('$ ', '')}`);
  const ask = 'curl -sS -m 5 -w "%{remote_ip}" wiki-web.muster:8080';
  for (const machine of machines) await untilText(() => lab.sh(machine, ask), /^1\n10\.0\.0\.\d$/);
  expect(await work('ssh wiki-web.muster podman exec systemd-wiki-web busybox wget -qO- db')).toBe(
    'db',
  );
});

test('the files for GitHub and GitLab are valid', async () => {
  for (const job of ['deploy', 'preview']) {
    await copyExample(`ci/github-${job}.yml`, '.github/workflows');
    await copyExample(`ci/gitlab-${job}.yml`, 'ci');
  }
  expect(await work('actionlint .github/workflows/*.yml')).toBe('');
  await work('check-jsonschema --builtin-schema vendor.gitlab-ci ci/gitlab-*.yml');
});

test('the script for CI deploys as a deployer, and fails if the deploy does', async () => {
  const token = tokenIn(await work(block('ci', 'musterctl limits')));
  await offer('MUSTERCTL', '/usr/bin/musterctl');
  for (const name of ['login', 'deploy']) await copyExample(`ci/${name}.sh`, 'ci');
  await work('useradd -m runner');
  const deploy = async (lines: string): Promise<string> => {
    await putFiles(lab, 1, {
      '/srv/units/muster.yaml': 'project: shop\n',
      '/srv/units/shop-web.service': `[Service]\nMemoryMax=64M\nCPUQuota=50%\n${lines}\n`,
    });
    return work(`DEPLOY_TOKEN=${token} runuser -u runner sh ci/deploy.sh`);
  };
  const good = 'ExecStart=sleep infinity';
  expect(await deploy(good)).toContain('Project shop is at revision 1.');
  await expect(deploy(`${good}\nUser=root`)).rejects.toThrow(/shop-web.service:5: .*User=/);
  await expect(deploy('ExecStart=false')).rejects.toThrow('The units of revision 1 are back');
  await work('musterctl certificate revoke shop-ci');
  await expect(deploy(good)).rejects.toThrow(/error: .*token/);
  expect(await work('find /tmp /home -name key.pem')).toBe('');
});
