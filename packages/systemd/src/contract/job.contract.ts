import type { Systemd } from '@muster/core/interfaces/systemd';
import { eventually } from '../testing/fixture.ts';
import { observe } from './observe.ts';
import { service, sleeper } from './systemd.contract.ts';
import type { SystemdContract } from './systemd.contract.ts';

/** Tests jobs. The real systemd and the fake have to pass. */
export function describeJobContract(name: string, make: () => Promise<SystemdContract>): void {
  describe(name, () => {
    // This is longer than `eventually` waits, so that a failure shows what it saw last.
    jest.setTimeout(30_000);
    let contract: SystemdContract;
    let systemd: Systemd;
    let seen: ReturnType<typeof observe>;

    beforeAll(async () => {
      contract = await make();
      systemd = contract.systemd;
      seen = observe(systemd);
    });
    afterAll(async () => contract?.close());

    const start = async (unit: string, text: string): Promise<string> => {
      await seen.write(unit, text);
      await systemd.start(unit);
      return seen.endOf(unit, 'start');
    };

    test('a unit with RefuseManualStart= and RefuseManualStop= can be started and stopped', async () => {
      const refusals = '[Unit]\nRefuseManualStart=yes\nRefuseManualStop=yes\n';
      expect(await start('sticky.service', refusals + sleeper)).toBe('done');
      await seen.becomes('sticky.service', 'active/running');
      await systemd.stop('sticky.service');
      expect(await seen.endOf('sticky.service', 'stop')).toBe('done');
    });

    test('a stop replaces a restart that is still stopping the unit: it is not started again', async () => {
      const text = service('ExecStart=/bin/sleep infinity', 'ExecStop=/bin/sleep 0.5');
      await start('change.service', text);
      await systemd.restart('change.service');
      await eventually(
        async () =>
          (await seen.find('change.service'))?.activeState === 'deactivating' ? 1 : null,
        () => seen.find('change.service'),
      );
      expect((await seen.find('change.service'))?.job).toBe('restart');
      await systemd.stop('change.service');
      expect(await seen.endOf('change.service', 'restart')).toBe('canceled');
      expect(await seen.endOf('change.service', 'stop')).toBe('done');
      await seen.becomes('change.service', 'unloaded');
    });
  });
}
