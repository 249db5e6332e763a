// lab: 1200 s
// needs: root:bare-trixie sshd curl rclone git
// suite: nightly
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { serveNpmRegistry } from '@muster/lab/fixtures/npm-registry';
import type { NpmRegistry } from '@muster/lab/fixtures/npm-registry';
import { Outside } from '@muster/lab/fixtures/outside';
import type { Program } from '@muster/lab/fixtures/outside';
import { Lab, untilText } from '@muster/lab/lab';
import { sh } from '@muster/lab/packages';
import { sequenceIn } from '@muster/lab/testing/sequence';
import { StorageServer } from '../data/storage-server.ts';
import { writeOnLaptop } from '../setup/backed-up-applications.ts';
import { Laptop } from '../setup/laptop.ts';
import { alertReceiver } from '../setup/production.ts';

// Three servers follow a private repository with Express's starter application. m1 is the git host.

jest.setTimeout(1_800_000);

const lab = new Lab();
const test = sequenceIn(lab);
const laptop = new Laptop(lab);
const outside = new Outside(lab);
const servers = [2, 3, 4];
const patienceMs = 600_000;
let storage: StorageServer;
let registry: NpmRegistry;
let receiver: Program;
let visitor: Program;

const addressOf = async (machine: number) => (await lab.machine(machine)).address;
const inShop = (command: string) => laptop.sh(`cd shop; ${command}`);
const untilPrinted = (command: string, wanted: RegExp) =>
  untilText(() => laptop.sh(`${command}; sleep 2`).catch(String), wanted, patienceMs);
const push = (command: string) =>
  inShop(`${command}; git add -A; git commit -qm change; git push -q origin main 2>~/pushed
    git rev-parse --short=7 HEAD`);
const curl = async (machine: number) =>
  `curl -fsSk -m 20 --connect-to ::${await addressOf(machine)}: https://shop.test/version.txt`;
const alerts = (): string[] => receiver.lines.map((line): string => JSON.parse(line).text);

async function untilDeployed(commit: string, version: string, machine: number): Promise<void> {
  await untilPrinted('musterctl rollout shop || true', new RegExp(`${commit}[^]*State: done`));
  await untilPrinted(await curl(machine), new RegExp(`^${version}$`));
}

async function deploy(version: string, machine = 2): Promise<void> {
  await untilDeployed(await push(`echo ${version} >version`), version, machine);
}

async function createApplication(): Promise<void> {
  await sh(
    `npx --yes express-generator@4.16.1 --no-view --git shop; cd shop
    npm pkg set scripts.build='cp version public/version.txt'
    echo /public/version.txt >>.gitignore; chown -R 65534:65534 .`,
    `${laptop.directory}/home`,
  );
}

afterAll(async () => {
  await Promise.all([storage?.close(), registry?.close(), outside.close()]);
  await lab.down();
  laptop.remove();
});

test('three servers are set up, and the application is pushed to a git host', async () => {
  await laptop.boot(5, 'bare-trixie', 'git restic');
  await lab.sh(
    1,
    'apt-get -qy --no-install-recommends install git && git init --bare -b main /root/shop.git',
  );
  storage = await StorageServer.start(lab, 's3');
  registry = await serveNpmRegistry(lab);
  receiver = outside.start([process.execPath, '-e', alertReceiver]);
  await writeOnLaptop(laptop, 'restic.env', storage.env());
  await writeOnLaptop(laptop, 'webhook.txt', `http://${new URL(registry.url).hostname}:9100/`);
  // The servers download Node.js from the lab's registry.
  await sh(
    `cp ${registry.curlHome}/cert.pem .; sed "s,${registry.curlHome},$PWD," ${registry.curlHome}/.curlrc >.curlrc`,
    laptop.directory,
  );
  await createApplication();
  await inShop(`musterctl setup --yes m2 m3 m4 --install git --name live --certificates internal --backup ~/restic.env
    musterctl env set shop NPM_CONFIG_REGISTRY=${registry.url}
    musterctl env set sync-shop CURL_HOME=${laptop.directory}
    musterctl new node --host shop.test
    git init -qb main; git remote add origin m1:shop.git
    git config user.name test; git config user.email test@example.org`);
  expect(await push('echo one >version')).toMatch(/^\w{7}$/);
});

test('two commands and the printed key make the cluster build and serve the branch', async () => {
  const said = await laptop.onTerminal(`cd shop
    musterctl new sync root@${await addressOf(1)}:shop.git --path units && musterctl apply sync`);
  const fingerprint = 'ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key | cut -d" " -f2';
  expect(said).toContain(await lab.sh(1, fingerprint));
  await untilPrinted('musterctl logs sync-shop.service', /Permission denied/);
  await lab.sh(1, `echo '${/^ssh-ed25519 .*/m.exec(said)?.[0]}' >>/root/.ssh/authorized_keys`);

  const commit = await inShop('git rev-parse --short=7 HEAD');
  await untilDeployed(commit, 'one', 2);
  expect(await laptop.sh('musterctl status shop')).toMatch(/Follows.* main/);
  await untilPrinted('musterctl status --exit-code; echo well', /well$/);
  await laptop.sh('musterctl notify set --webhook webhook.txt');
});

test('a push is built and served', async () => {
  visitor = outside.start(['sh', '-c', `while sleep 0.2; do ${await curl(2)} 2>&1; done`]);
  await deploy('two');
  expect(visitor.lines).toContain('one');
});

for (const [fault, command] of [
  ['to build', 'git rm -q version'],
  [
    'its check',
    'echo bad >version; rm -f public/index.html; echo "module.exports = (_, r) => r.sendStatus(500)" >routes/index.js',
  ],
] as const) {
  test(`a commit that fails ${fault} sends one alert, and a revert ends the problem`, async () => {
    const before = alerts().length;
    const news = async () => alerts().slice(before).join('\n');
    await push(command);
    await untilText(news, /Began/, patienceMs);
    expect((await laptop.try('musterctl status --exit-code')).status).not.toBe(0);

    await push('git revert --no-commit HEAD');
    await untilText(news, /Ended/, patienceMs);
    await laptop.sh('musterctl status --exit-code');
    console.info(await news());
    expect((await news()).match(/Began|Ended/g)).toEqual(['Began', 'Ended']);
  });
}

test('no request has failed, or has reached a bad version', async () => {
  visitor.child.kill();
  const failed = visitor.lines.filter((line) => line !== 'one' && line !== 'two');
  console.info(`following git: ${visitor.lines.length} requests, ${failed.length} failed`);
  expect(failed).toEqual([]);
});

test('after a power cut of the machine that syncs, nothing is rebuilt or restarted', async () => {
  const placement = await laptop.sh('musterctl list-units sync-shop.service -o json');
  const dead = (await lab.status()).machines.find(({ id }) => placement.includes(id))?.machine ?? 0;
  const others = servers.filter((machine) => machine !== dead);
  const runs = async () => {
    const command = `systemctl show -P InvocationID 'shop-web@*'`;
    const lists = await Promise.all(others.map((machine) => lab.sh(machine, command)));
    return lists.join('\n').split('\n').filter(Boolean);
  };
  const before = await runs();
  expect(before).not.toEqual([]);

  await lab.kill(dead);
  const log = await untilPrinted('musterctl logs -n all sync-shop.service', /Nothing new/);
  expect(log).not.toMatch(/Building|rolled out/);
  expect(await runs()).toEqual(expect.arrayContaining(before));
  await deploy('three', others[0]);
  await laptop.sh('musterctl backup-storage run');
});

test('a restored cluster follows again with the same key, and a trial does not', async () => {
  await laptop.sh(
    'musterctl setup --yes m1 --restore restic.env --trial --project shop --project sync-shop',
  );
  for (const { machine, state } of (await lab.status()).machines)
    if (servers.includes(machine) && state === 'running') await lab.kill(machine);
  await laptop.sh('musterctl setup --yes m5 --restore restic.env');
  await deploy('four', 5);

  expect(await laptop.sh(await curl(1))).toBe('three');
  expect(await lab.sh(1, 'journalctl -qu sync-shop.service')).toBe('');
  await lab.sh(1, 'musterctl status --exit-code');
});
