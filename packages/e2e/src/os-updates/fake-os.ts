import { dirname, resolve } from 'node:path';
import type { Lab } from '../lab/lab.ts';

/*
 * Gives a lab machine an operating system with updates: a fake update_engine on its system bus, and
 * a unit that writes os-release at each boot and logs when the machine is up.
 */

/** Has to be mounted in the machines. */
export const modulesDirectory = resolve(__dirname, '../../../../node_modules');

const engine = `
const { existsSync, readFileSync } = require('node:fs');
const { Message, systemBus } = require(${JSON.stringify(`${modulesDirectory}/dbus-next`)});
const bus = systemBus();
bus.addMethodHandler((call) => {
  if (call.interface !== 'com.coreos.update1.Manager' || call.member !== 'GetStatus') return false;
  const status = existsSync('/run/staged')
    ? ['UPDATE_STATUS_UPDATED_NEED_REBOOT', readFileSync('/run/staged', 'utf8').trim()]
    : ['UPDATE_STATUS_IDLE', '0.0.0'];
  bus.send(Message.newMethodReturn(call, 'xdssx', [0, 0, ...status, 0]));
  return true;
});
bus.requestName('com.coreos.update1', 0);`;

const files = {
  '/var/lib/next-version': '1.0',
  '/opt/update-engine.cjs': engine,
  '/etc/dbus-1/system.d/update-engine.conf': `<busconfig><policy user="root">
<allow own="com.coreos.update1"/><allow send_destination="com.coreos.update1"/>
</policy></busconfig>`,
  '/etc/systemd/system/update-engine.service': `[Service]
BusName=com.coreos.update1
ExecStart=node /opt/update-engine.cjs`,
  '/etc/systemd/system/os-image.service': `[Unit]
Before=musterd.service
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=sh -c 'sed -i "s/^VERSION_ID=.*/VERSION_ID=$$(cat /var/lib/next-version)/" /etc/os-release'
ExecStart=sh -c 'date +%%s%%3N >> /var/log/ups-and-downs'
ExecStop=sh -c 'date +%%s%%3N >> /var/log/ups-and-downs'
[Install]
WantedBy=multi-user.target`,
};

/** Returns shell commands that write these files. */
export function writing(texts: Readonly<Record<string, string>>): string {
  return Object.entries(texts)
    .map(([path, text]) => `mkdir -p ${dirname(path)}\ncat > ${path} <<'END'\n${text}\nEND`)
    .join('\n');
}

/** Afterwards the machine is as if it had booted version 1.0. */
export async function installFakeOs(lab: Lab, machine: number): Promise<void> {
  await lab.sh(
    machine,
    `set -e
    ${writing(files)}
    systemctl reload dbus
    systemctl enable --now os-image
    rm /run/muster/system.json
    systemctl restart musterd`,
  );
}

/** Installs an update. Debian only leaves a file, and Flatcar also tells the version. */
export async function stageUpdate(
  lab: Lab,
  machine: number,
  version: string,
  like: 'debian' | 'flatcar',
): Promise<void> {
  const tell =
    like === 'flatcar' ? `echo ${version} > /run/staged; systemctl start update-engine` : ':';
  await lab.sh(
    machine,
    `set -e; echo ${version} > /var/lib/next-version; ${tell}; touch /run/reboot-required`,
  );
}

/** A reboot as the machine itself has logged it, in ms since the epoch. */
export interface Downtime {
  readonly machine: number;
  readonly from: number;
  readonly to: number;
}

export async function downtimesOf(lab: Lab, machine: number): Promise<Downtime[]> {
  const times = (await lab.sh(machine, 'cat /var/log/ups-and-downs')).split('\n').map(Number);
  return times.flatMap((from, i) =>
    i % 2 === 1 ? [{ machine, from, to: times[i + 1] ?? Infinity }] : [],
  );
}
