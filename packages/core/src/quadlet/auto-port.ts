import { hasAutoPort } from '../unit-file/auto-port.ts';
import { optionValues } from '../unit-file/parser.ts';
import type { UnitFile, UnitOption } from '../unit-file/parser.ts';
import { unquote } from './stored-text.ts';

/** Whether a `PublishPort=` value uses `${PORT}`, from `Ports=auto`, as its host port. */
export function publishesAutoPort(value: string): boolean {
  return /(?:^|:)\$\{PORT\}:[^:\s]+$/.test(unquote(value));
}

export function hasHostNetwork(file: UnitFile): boolean {
  return (
    optionValues(file, 'Container', 'Network').map(unquote).includes('host') ||
    optionValues(file, 'Container', 'PodmanArgs').some((args) =>
      /--net(?:work)?[= ]host(?![\w.-])/.test(args),
    )
  );
}

/**
 * Rewrites a container's `PublishPort=${PORT}:…` as `PodmanArgs=`, because older versions of
 * podman's generator accept only digits in `PublishPort=`.
 */
export function rewriteAutoPortPublish(file: UnitFile): readonly UnitOption[] {
  if (!hasAutoPort(file)) return file.options;
  const published = optionValues(file, 'Container', 'PublishPort')
    .filter(publishesAutoPort)
    .map(unquote);
  // $PORT is passed in only if the inner port is the same, or the program would bind a wrong one.
  const isSameInside =
    hasHostNetwork(file) || published.some((value) => value.includes('${PORT}:${PORT}'));
  const args = [
    ...published.map((value) => `--publish=${value}`),
    ...(isSameInside ? ['--env=PORT'] : []),
  ];
  return [
    ...file.options.filter((o) => o.name !== 'PublishPort' || !publishesAutoPort(o.value)),
    ...args.map((value) => ({ section: 'Container', name: 'PodmanArgs', value })),
  ];
}
