import {
  eventResponse,
  eventsHeaders,
  eventsQuery,
} from '../../packages/protocol/src/schemas/event-schemas.ts';
import { eventTypes } from '../../packages/protocol/src/schemas/event.ts';
import type { EventType } from '../../packages/protocol/src/schemas/event.ts';
import { describeParameters, describeSchema } from './schema-tables.ts';
import { code, table } from './server-markdown.ts';

const meanings: Readonly<Record<EventType, string>> = {
  'unit-submitted': 'A new unit was stored.',
  'unit-changed': 'The file or desired state of a unit changed, or a restart was requested.',
  'unit-destroyed': 'A unit was destroyed.',
  'unit-assigned': 'The leader assigned a unit to a machine.',
  'unit-reassigned': "The leader changed a unit's assignment on a machine.",
  'unit-withdrawn': 'The leader took a unit off a machine.',
  'unit-state':
    'The state that systemd reports for a unit changed. The usual runs of a sync are left out, unless you ask for its unit.',
  'requests-cut': 'An instance was stopped while a proxy was still using it.',
  'unit-unhealthy': 'An instance failed its health check.',
  'unit-healthy': 'An instance passed its health check for the first time, or after failing it.',
  'change-failed': 'A rolling update failed.',
  'change-rolled-back': 'An instance was rolled back to the last working version.',
  'change-cleared':
    'A newer update, a rollback, `rollout retry` or a recovery cleared the failure of a rolling update.',
  'change-checked': 'A new version passed `RouteErrorLimit=`, or had too few requests for it.',
  'machine-joined': 'A machine registered with the cluster.',
  'machine-changed': 'A machine reported a change, such as a new address, version or capacity.',
  'machine-away': 'musterd was stopped on purpose on a machine.',
  'machine-back': 'musterd was started again on that machine.',
  'machine-left': 'A machine lost its lease.',
  'metadata-changed': "An operator changed a machine's metadata.",
  'machine-cordoned': 'An operator cordoned a machine.',
  'machine-uncordoned': 'An operator uncordoned a machine.',
  'machine-draining': 'The drain of a machine began.',
  'machine-drained': 'The drain of a machine finished.',
  'reboot-requested': 'A reboot of a machine was requested.',
  'reboot-permitted': 'The leader allowed a machine to reboot.',
  'reboot-checking': 'A machine has rebooted, and is being checked.',
  'reboot-problem': "A problem with a reboot stopped the OS updates of the machine's group.",
  'reboot-ended': 'A reboot finished or was cancelled.',
  'packages-changed':
    'The settings for packages have changed, or their rollout has reached another machine or stage.',
  'updates-changed': 'The OS updates of a group were configured, paused, resumed or turned off.',
  'loss-accepted': 'An unreachable machine was declared lost.',
  'machine-forgotten': 'An operator removed the records of an unreachable machine.',
  'brake-on': 'Failover was paused, or the pause now applies to different machines.',
  'brake-off': 'Failover is no longer paused.',
  'policy-changed': "An operator changed the cluster's settings.",
  'firewall-changed': 'An operator turned the firewall on or off, or changed its allowed networks.',
  'encryption-changed':
    'An operator turned encryption on or off, or the leader refused to turn it on.',
  'restore-accepted': 'An operator accepted a restore.',
  'restore-over': 'The scheduling pause after a restore ended.',
  'rebalance-begun': 'A rebalance began.',
  'rebalance-stopped': 'A rebalance was stopped, and begins no more moves.',
  'rebalance-failed': 'A rebalance failed.',
  'rebalance-over': 'A rebalance ended.',
  'rollout-begun': 'A revision of a project was applied.',
  'rollout-done': 'The rollout of a revision finished.',
  'project-destroyed': 'A project was destroyed.',
  'revision-expired': 'An old revision of a project was removed to free disk space.',
  'credential-set': 'A secret got a new value.',
  'credential-removed': 'A secret was removed.',
  'home-changed': 'A stateful unit was pinned to a machine, or is no longer pinned.',
  'run-begun': '`musterctl run` sent a request to a machine, which may still refuse it.',
  'certificate-issued': 'A certificate was issued for a token, or was renewed.',
  'certificate-revoked': 'A certificate was revoked.',
  'leader-elected': 'A machine became the leader.',
  'leader-lost': 'A machine stopped being the leader.',
  'record-corrupt': 'A record that cannot be parsed was written to etcd.',
};

export function eventParts(): Record<string, string> {
  return {
    types: table(
      ['type', 'meaning'],
      eventTypes.map((type) => [code(type), meanings[type]]),
    ),
    parameters: describeParameters({ ...eventsQuery.properties, ...eventsHeaders.properties }),
    fields: describeSchema(eventResponse),
  };
}
