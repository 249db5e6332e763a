import { firstFewSentences } from '../text/first-few.ts';
import { formatTimeSpan, parseTimeSpan } from '../text/time-span.ts';
import { lastOption, optionValues } from '../unit-file/parser.ts';
import type { UnitFile } from '../unit-file/parser.ts';
import { unquote } from './stored-text.ts';

/** systemd's default for `DefaultTimeoutStartSec=`. */
const defaultTimeoutMs = 90_000;

/** Warns of settings that podman accepts, but that make the container fail at its start. */
export function startWarnings(file: UnitFile): string[] {
  return [...timeoutWarnings(file), ...unreadableCredentials(file)];
}

function timeoutWarnings(file: UnitFile): string[] {
  const period = containerOption(file, 'HealthStartPeriod');
  const periodMs = parseTimeSpan(period) ?? 0;
  const notify = containerOption(file, 'Notify');
  const args = optionValues(file, 'Container', 'PodmanArgs').join(' ');
  // Without such a setting, the start job ends once the container exists, and cannot time out.
  const waitsUntilReady =
    /^(?:healthy|true|yes|on|1)$/i.test(notify) || /--sdnotify[= ](?:healthy|container)/.test(args);
  if (!waitsUntilReady || lastOption(file, 'Service', 'Type') === 'oneshot') return [];
  const given = file.options.findLast(
    ({ section, name }) => section === 'Service' && /^Timeout(?:Start)?Sec$/.test(name),
  );
  const timeoutMs = parseTimeSpan(given?.value ?? '');
  if (timeoutMs === 0 || (timeoutMs ?? defaultTimeoutMs) >= periodMs) return [];
  const limit =
    given === undefined || timeoutMs === null
      ? `systemd's default start timeout of ${formatTimeSpan(defaultTimeoutMs)}`
      : `${given.name}=${given.value}`;
  return [
    `HealthStartPeriod=${period} is longer than ${limit}, which ends a slow start first: set a longer TimeoutStartSec= in [Service]`,
  ];
}

function unreadableCredentials(file: UnitFile): string[] {
  const user = containerOption(file, 'User');
  if (/^(?:root|0|)(?::|$)/.test(user)) return [];
  const mounts = ['Volume', 'Mount'].flatMap((option) =>
    optionValues(file, 'Container', option).flatMap((value) => {
      const mount = unquote(value);
      const name = /(?:^|\b(?:source|src)=)(?:\/run|%t)\/credstore\/([^:,]+)/.exec(mount)?.[1];
      // With the option U, podman gives the file to the user.
      const isChowned = /[:,](?:U|chown)(?:=true)?(?:,|$)/.test(mount);
      return name === undefined || isChowned ? [] : { option, mount, name };
    }),
  );
  return firstFewSentences(
    mounts,
    ({ option, mount, name }) =>
      `${option}=${mount} is readable only by root, not by User=${user}: write Secret=${name},target=PATH instead`,
  );
}

function containerOption(file: UnitFile, name: string): string {
  return unquote(lastOption(file, 'Container', name) ?? '');
}
