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

/** A project on the first machine whose units keep data, and do not say `Sticky=`. */
export class UndeclaredData {
  readonly #lab: Lab;
  #invocations = '';

  constructor(lab: Lab) {
    this.#lab = lab;
  }

  async deploy(): Promise<void> {
    await this.#write('');
    await this.#sh('mkdir -p /srv/uploads && musterctl apply --yes /srv/notes');
    this.#invocations = await this.#readInvocations();
    expect(this.#invocations.match(/\w+/g)).toHaveLength(units.length);
    expect(await this.#readPins()).toBe('');
  }

  /** Asks the installed musterctl, as `setup` does. */
  listAsSetupDoes(): Promise<string[]> {
    const ask = async (args: string) => JSON.parse(await this.#sh(`musterctl ${args} -o json`));
    return newlyStatefulWarnings({
      units: () => ask('list-unit-files'),
      file: (name) => ask(`cat ${name}`),
    });
  }

  async expectPinsWithoutRestart(): Promise<void> {
    await untilUpgradeIsFinished(etcdOn(this.#lab, 1));
    const machine = await this.#sh('cat /etc/machine-id');
    await untilText(() => this.#readPins(), units.map(() => machine).join());
    // When this unit runs, the agent has seen the assignments that the end of the upgrade changes.
    await putFiles(this.#lab, 1, { '/srv/probe.service': service('') });
    await this.#sh('musterctl start /srv/probe.service && musterctl destroy --yes probe.service');
    expect(await this.#readInvocations()).toBe(this.#invocations);
  }

  async expectNextDeploysToPass(): Promise<void> {
    await this.#sh('musterctl plan --exit-code /srv/notes');
    await this.#write('[Service]\nEnvironment=VERSION=2\n');
    await this.#sh('musterctl apply --yes /srv/notes');
    const shown = await this.#sh(`systemctl show -P Environment ${units.join(' ')}`);
    expect(shown.match(/VERSION=2/g)).toHaveLength(units.length);
  }

  #write(addition: string): Promise<void> {
    const texts = Object.entries(files).map(([name, text]) => [
      `/srv/notes/${name}`,
      text + addition,
    ]);
    const manifest = { '/srv/notes/muster.yaml': 'project: notes\n' };
    return putFiles(this.#lab, 1, { ...manifest, ...Object.fromEntries(texts) });
  }

  #readInvocations(): Promise<string> {
    return this.#sh(`systemctl show -P InvocationID ${units.join(' ')}`);
  }

  /** Returns the machine of each pin. */
  async #readPins(): Promise<string> {
    const etcd = etcdOn(this.#lab, 1);
    const records = await etcd('get', '--print-value-only', '--prefix', '/muster/home/notes-');
    return (records.match(/.+/g) ?? []).map((record) => JSON.parse(record).machine).join();
  }

  #sh(command: string): Promise<string> {
    return this.#lab.sh(1, command);
  }
}
