import { Lab, waitFor } from '@muster/lab/lab';
import type { UpOptions } from '@muster/lab/lab';

/** A lab without etcd and musterd, on whose first machine a test installs a package. */
export class PackageLab extends Lab {
  /** Boots machines without Node.js. They can read `directory`; the first has /root/hello.service. */
  async start(
    machines: number,
    system: Required<UpOptions>['system'],
    directory: string,
  ): Promise<void> {
    await this.up(machines, { system, etcd: 0, binds: [directory] });
    for (let machine = 1; machine <= machines; machine++) {
      await this.sh(machine, 'rm -f /usr/bin/node /usr/bin/nodejs /usr/bin/etcd /usr/bin/etcdutl');
    }
    await this.sh(1, `printf '[Service]\\nExecStart=/bin/sleep infinity\\n' >/root/hello.service`);
  }

  /** Returns the main process of a service on the first machine, or 0. */
  async pid(service: string): Promise<number> {
    return Number(await this.sh(1, `systemctl show -P MainPID ${service}`));
  }

  /** Repeats a command on the first machine until it succeeds. */
  async eventually(command: string): Promise<string> {
    return waitFor(command, async () => ({ done: true, value: await this.sh(1, command) }), 60_000);
  }

  /** Waits until systemd and musterd both say that hello.service is running. */
  async helloRuns(): Promise<void> {
    await this.eventually(
      'systemctl is-active hello && musterctl list-units | grep hello.*running',
    );
  }
}
