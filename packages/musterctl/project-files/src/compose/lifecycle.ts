import { healthCheckTiming, isHealthCheckOff } from './commands.ts';
import type { ComposeProject } from './load-project.ts';
import { replicaCount, replicaStems } from './replicas.ts';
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
  // As in Docker, an image's own check holds nothing up unless another service waits for it.
  const isChecked =
    !isHealthCheckOff(check) &&
    (unit.get('healthcheck', 'test') !== undefined || isAwaited(unit, 'service_healthy'));
  if (!check && !isJob && unit.hasNewDefaults)
    unit.add(definition, 'X-Compose', { ImageCheck: 'yes' });
  if (isJob) {
    // If a job that others require stayed active, its next run would stop them.
    unit.add(definition, 'Service', { Type: 'oneshot', RemainAfterExit: isOnce ? 'no' : 'yes' });
    // Compose repeats a job at each `up`.
    unit.addDefault(definition, 'Once', 'no');
  } else if (isChecked) {
    unit.addDefault(check ?? definition, 'Check', 'container');
    unit.addDefault(check ?? definition, 'CheckStartSec', healthCheckTiming(check).startLimit);
  }
  const policy = project.findings.fields(unit.get('deploy', 'restart_policy'), ['condition']);
  const restart = policy.condition ?? unit.get('restart');
  if (restart === undefined) return;
  const policies = /^(?:no|none|false|any|always|unless-stopped|on-failure(?::\d+)?)$/;
  const text = textLike(restart, policies, 'no, always, on-failure or unless-stopped');
  // A set-up step is done when it ends with status 0, but a server that has ended is down.
  const isServer =
    isChecked ||
    ['ports', 'expose'].some((key) => unit.get(key)) ||
    ['Route', 'Check'].some((key) => unit.get('x-muster', key));
  if (/^(?:no|false|on-)/.test(text) && !isJob && !isServer && unit.hasNewDefaults)
    unit.add(restart, 'Service', { RemainAfterExit: 'yes' });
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
    if (!other || replicaCount(other) === 0) return;
    if (dependsOn(project, name, unit.name))
      refuse(item, `${unit.name} and ${name} wait for each other: remove one dependency`);
    const conditions = /^service_(?:started|healthy|completed_successfully)$/;
    const expected = `service_started, service_healthy or ${completed}`;
    const condition = fields.condition && textLike(fields.condition, conditions, expected);
    const isEnforced = isRequired && (condition ?? 'service_started') !== 'service_started';
    const waitFor = (test: string, seconds: number): void => {
      const loop = `sh -c 'until ${test}; do sleep 1; done'`;
      unit.add(item, 'Service', {
        ExecStartPre: isEnforced ? loop : `-timeout ${seconds} ${loop}`,
      });
      waitSeconds += seconds;
    };
    const check = composeValueAtPath(other, 'healthcheck');
    // The export of a built image loses its HEALTHCHECK.
    const lacksCheck =
      isHealthCheckOff(check) ||
      (composeValueAtPath(other, 'build') && !composeValueAtPath(check, 'test'));
    for (const stem of replicaStems(`${project.name}-${name}`, other)) {
      unit.add(item, 'Unit', { After: `${stem}.service` });
      if (isTrue(fields.restart)) unit.add(item, 'Unit', { PartOf: `${stem}.service` });
      if (isTrue(composeValueAtPath(other, 'x-muster', 'Once'))) {
        if (condition === completed) unit.add(item, 'Unit', { Requires: `${stem}.service` });
        unit.add(item, 'X-Fleet', { MachineOf: `${stem}.service` });
      } else if (condition === 'service_healthy') {
        if (lacksCheck) refuse(item, `${name} cannot become healthy: give it a "healthcheck"`);
        const inspect = `podman container inspect -f {{.State.Health.Status}} systemd-$\${MUSTER_PREFIX}${stem.replace('@', '_')}`;
        waitFor(`${inspect} | grep -qx healthy`, healthCheckTiming(check).startLimit);
      } else {
        // `After=` alone orders only starts that are queued together.
        waitFor(`systemctl is-active -q $\${MUSTER_PREFIX}${stem}.service`, activeSeconds);
      }
    }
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
