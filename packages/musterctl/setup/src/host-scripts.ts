import { resticScript } from '@muster/data/scripts/restic-script';
import { sftpScript } from '@muster/data/scripts/sftp-script';
import aptScript from './apt.sh' with { type: 'text' };
import changeScript from './change-host.sh' with { type: 'text' };
import inspectScript from './inspect-host.sh' with { type: 'text' };
import localMusterdScript from './local-musterd.sh' with { type: 'text' };
import receiveScript from './receive-files.sh' with { type: 'text' };
import restoreScript from './restore-host.sh' with { type: 'text' };

/** The steps of inspect-host.sh, with the minutes that each may take. */
const inspectMinutes = {
  'check-root': 2,
  'wait-for-lock': 60,
  probe: 2,
  'works-without-agent': 2,
  'package-fields': 5,
  'source-addresses': 2,
  'announce-id': 2,
  reach: 2,
  'send-file': 60,
  'backup-contents': 2,
  'list-cluster-backups': 5,
  'list-snapshots': 5,
  restic: 5,
  musterctl: 5,
};

/** The steps of change-host.sh, with the minutes that each may take. */
const changeMinutes = {
  ufw: 10,
  'prepare-upload': 5,
  receive: 60,
  install: 60,
  'install-optional': 60,
  upgrade: 60,
  init: 10,
  join: 30,
  'turn-on-firewall': 5,
  'deploy-proxy': 15,
  'set-certificates': 15,
  hold: 2,
  'turn-off-unattended-upgrades': 2,
  'fetch-backup': 240,
  restore: 60,
  'restore-data': 24 * 60,
  'end-restore': 5,
  musterctl: 60,
};

export type InspectStep = keyof typeof inspectMinutes;
export type ChangeStep = keyof typeof changeMinutes;

export interface HostScript<Step extends string> {
  readonly text: string;
  readonly minutes: Readonly<Record<Step, number>>;
}

export const inspectHost: HostScript<InspectStep> = {
  text: [sftpScript, resticScript, restoreScript, localMusterdScript, inspectScript].join('\n'),
  minutes: inspectMinutes,
};
export const changeHost: HostScript<ChangeStep> = {
  text: [
    sftpScript,
    aptScript,
    receiveScript,
    restoreScript,
    localMusterdScript,
    changeScript,
  ].join('\n'),
  minutes: changeMinutes,
};
