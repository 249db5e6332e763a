import { putFiles } from '@muster/lab/fixtures/podman-cluster';
import { untilText } from '@muster/lab/lab';
import type { Lab } from '@muster/lab/lab';
import { newlyStatefulWarnings } from '../../../../../musterctl/setup/src/newly-stateful.ts';
import { etcdOn, untilUpgradeIsFinished } from '../stored-format.ts';

const service = (inService: string, fleet = ''): string =>
  `[Service]\nExecStart=sleep infinity\n${inService}\n[X-Fleet]\nMinReadySec=0\n${fleet}\n`;

const files = {
  'notes-db.service': service('StateDirectory=notes'),
  'notes-files.service': service('BindPaths=/srv/uploads:/mnt'),
  'notes-index.service': service('StateDirectory=index', 'MachineOf=notes-web.service'),
  'notes-web.service': service(''),
};
const units = Object.keys(files);

/**
 * Deploys a project on the first machine whose units keep data, and do not say `Sticky=`.
 * @returns the invocations of its units, and what `setup` would say with the installed musterctl
 */
export async function deployUndeclaredData(lab: Lab) {
  await writeProject(lab, '');
  await lab.sh(1, 'mkdir -p /srv/uploads && musterctl apply --yes /srv/notes');
  const invocations = await show(lab, 'InvocationID');
  expect(invocations.match(/\w+/g)).toHaveLength(units.length);
  expect(await pinnedMachines(lab)).toBe('');

  const ask = async (args: string) => JSON.parse(await lab.sh(1, `musterctl ${args} -o json`));
  const warnings = await newlyStatefulWarnings({
    units: () => ask('list-unit-files'),
    file: (name) => ask(`cat ${name}`),
  });
  return { invocations, warnings };
}

export async function expectPinsWithoutRestart(lab: Lab, invocations?: string): Promise<void> {
  await untilUpgradeIsFinished(etcdOn(lab, 1));
  const machine = await lab.sh(1, 'cat /etc/machine-id');
  await untilText(() => pinnedMachines(lab), units.map(() => machine).join());
  // When this unit runs, the agent has seen the assignments that the end of the upgrade changes.
  await putFiles(lab, 1, { '/srv/probe.service': service('') });
  await lab.sh(1, 'musterctl start /srv/probe.service && musterctl destroy --yes probe.service');
  expect(await show(lab, 'InvocationID')).toBe(invocations);
}

export async function expectNextDeploysToPass(lab: Lab): Promise<void> {
  await lab.sh(1, 'musterctl plan --exit-code /srv/notes');
  await writeProject(lab, '[Service]\nEnvironment=VERSION=2\n');
  await lab.sh(1, 'musterctl apply --yes /srv/notes');
  expect((await show(lab, 'Environment')).match(/VERSION=2/g)).toHaveLength(units.length);
}

function writeProject(lab: Lab, addition: string): Promise<void> {
  const texts = Object.entries(files).map(([name, text]) => [
    `/srv/notes/${name}`,
    text + addition,
  ]);
  const manifest = { '/srv/notes/muster.yaml': 'project: notes\n' };
  return putFiles(lab, 1, { ...manifest, ...Object.fromEntries(texts) });
}

function show(lab: Lab, property: string): Promise<string> {
  return lab.sh(1, `systemctl show -P ${property} ${units.join(' ')}`);
}

async function pinnedMachines(lab: Lab): Promise<string> {
  const records = await etcdOn(lab, 1)(
    'get',
    '--print-value-only',
    '--prefix',
    '/muster/home/notes-',
  );
  return (records.match(/.+/g) ?? []).map((record) => JSON.parse(record).machine).join();
}
