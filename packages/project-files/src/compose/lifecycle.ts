import { healthCheckTiming, isHealthCheckOff } from './commands.ts';
import type { ComposeProject } from './load-project.ts';
import type { UnitBuilder } from './unit-builder.ts';
import {
  entriesOf,
  isTrue,
  itemsOf,
  refuse,
  textLike,
  textOf,
  composeValueAtPath,
} from './values.ts';
import type { ComposeValue } from './values.ts';

const completed = 'service_completed_successfully';
/** systemd's default start timeout, which remains for podman after the wait for dependencies. */
const startSeconds = 90;
const activeSeconds = 30;

export function isScaledToZero(service: ComposeValue): boolean {
  return (
    (composeValueAtPath(service, 'deploy', 'replicas') ?? composeValueAtPath(service, 'scale'))
      ?.text === '0'
  );
}

function dependenciesOf(service: ComposeValue | undefined): Map<string, ComposeValue> {
  const linked = itemsOf(composeValueAtPath(service, 'links')).map(
    (link) => [textOf(link).replace(/:.*/, ''), { path: link.path, line: link.line }] as const,
  );
  return new Map<string, ComposeValue>([
    ...linked,
    ...entriesOf(composeValueAtPath(service, 'depends_on')),
  ]);
}

function isAwaited({ project, name }: UnitBuilder, condition: string): boolean {
  return [...project.services.values()].some(
    (other) => composeValueAtPath(other, 'depends_on', name, 'condition')?.text === condition,
  );
}

/** Says whether the service is a job, when it is restarted, and when it counts as healthy. */
export function addSupervision(unit: UnitBuilder): void {
  const { definition, project } = unit;
  const isOnce = isTrue(unit.get('x-muster', 'Once'));
  const isJob = isOnce || isAwaited(unit, completed);
  const check = unit.get('healthcheck');
  if (isJob) {
    // If a job that others require stayed active, its next run would stop them.
    unit.add(definition, 'Service', { Type: 'oneshot', RemainAfterExit: isOnce ? 'no' : 'yes' });
    // Compose repeats a job at each `up`.
    unit.addDefault(definition, 'Once', 'no');
  } else if (check ? !isHealthCheckOff(check) : isAwaited(unit, 'service_healthy')) {
    unit.addDefault(check ?? definition, 'Check', 'container');
    unit.addDefault(check ?? definition, 'CheckStartSec', healthCheckTiming(check).startLimit);
  }
  const policy = project.findings.fields(unit.get('deploy', 'restart_policy'), ['condition']);
  const restart = policy.condition ?? unit.get('restart');
  if (restart === undefined) return;
  const policies = /^(?:no|none|false|any|always|unless-stopped|on-failure(?::\d+)?)$/;
  const text = textLike(restart, policies, 'no, always, on-failure or unless-stopped');
  if (/^(?:no|false)/.test(text)) return;
  if (text.includes(':')) project.findings.warn(restart, 'the number of restarts is not limited');
  const Restart = isJob || text.startsWith('on-') ? 'on-failure' : 'always';
  unit.add(restart, 'Service', { Restart, RestartSec: 2 });
  unit.add(restart, 'Unit', { StartLimitIntervalSec: 0 });
}

/**
 * Translates `depends_on`. The dependent service waits for a condition itself: `Requires=` would
 * restart it with its dependency, `Wants=` would start a database that was stopped on purpose, and
 * `Notify=healthy` would kill one in a long recovery.
 */
export function addDependencies(unit: UnitBuilder): void {
  const { project, definition } = unit;
  let waitSeconds = 0;
  project.findings.each(dependenciesOf(definition), ([name, item]) => {
    const fields = project.findings.fields(item, ['condition', 'required', 'restart']);
    const [other, isRequired] = [project.services.get(name), isTrue(fields.required, true)];
    if (!other && isRequired)
      refuse(item, `there is no service ${name}: correct the name, or turn on its --profile`);
    if (!other || isScaledToZero(other)) return;
    if (dependsOn(project, name, unit.name))
      refuse(item, `${unit.name} and ${name} wait for each other: remove one dependency`);
    const conditions = /^service_(?:started|healthy|completed_successfully)$/;
    const expected = `service_started, service_healthy or ${completed}`;
    const condition = fields.condition && textLike(fields.condition, conditions, expected);
    const stem = `${project.name}-${name}`;
    const isEnforced = isRequired && (condition ?? 'service_started') !== 'service_started';
    const waitFor = (test: string, seconds: number): void => {
      const loop = `sh -c 'until ${test}; do sleep 1; done'`;
      unit.add(item, 'Service', {
        ExecStartPre: isEnforced ? loop : `-timeout ${seconds} ${loop}`,
      });
      waitSeconds += seconds;
    };
    unit.add(item, 'Unit', { After: `${stem}.service` });
    if (isTrue(fields.restart)) unit.add(item, 'Unit', { PartOf: `${stem}.service` });
    if (isTrue(composeValueAtPath(other, 'x-muster', 'Once'))) {
      if (condition === completed) unit.add(item, 'Unit', { Requires: `${stem}.service` });
      return unit.add(item, 'X-Fleet', { MachineOf: `${stem}.service` });
    }
    // `After=` alone orders only starts that are queued together.
    if (condition !== 'service_healthy')
      return waitFor(`systemctl is-active -q $\${MUSTER_PREFIX}${stem}.service`, activeSeconds);
    const check = composeValueAtPath(other, 'healthcheck');
    // The export of a built image loses its HEALTHCHECK.
    if (check ? isHealthCheckOff(check) : composeValueAtPath(other, 'build'))
      refuse(item, `${name} cannot become healthy: give it a "healthcheck"`);
    const inspect = `podman container inspect -f {{.State.Health.Status}} systemd-$\${MUSTER_PREFIX}${stem}`;
    waitFor(`${inspect} | grep -qx healthy`, healthCheckTiming(check).startLimit);
  });
  // A job has no start timeout, which would also limit its work.
  if (waitSeconds > 0 && !unit.options.some(({ name }) => name === 'Type'))
    unit.add(definition, 'Service', { TimeoutStartSec: waitSeconds + startSeconds });
}

function dependsOn({ services }: ComposeProject, from: string, to: string): boolean {
  const reached = new Set([from]);
  for (const name of reached)
    for (const next of dependenciesOf(services.get(name)).keys()) reached.add(next);
  return reached.has(to);
}
