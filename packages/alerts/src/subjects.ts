import { templateOf } from '@muster/core';
import type { causesOf, OpenCause } from '@muster/core';
import type { ServerSurvey } from '@muster/core/recovery';

type Cause = ReturnType<typeof causesOf>[number];

/** A subject is a machine, a template or another thing with which something is wrong. */
export interface Subject extends OpenCause {
  readonly why: string;
  /** All its machines reboot as planned. It then neither begins nor ends. */
  readonly isExcused: boolean;
}

/** A lesser cause of a machine has a key of its own, or it would hide the loss of that machine. */
const lostMachineCodes = new Set(['machine-absent', 'server-down', 'server-address']);
const maxLength = { title: 200, why: 500 };

/**
 * Returns one subject for all causes that are about the same thing, with the texts of the first.
 * @param names - checked host names, by machine id
 */
export function subjectsOf(
  causes: readonly Cause[],
  names: ReadonlyMap<string, string>,
  isRebooting: (machine: string) => boolean,
): ReadonlyMap<string, Subject> {
  const named = (text: string): string =>
    text.replaceAll(/\b[\da-f]{32}\b/g, (id) => names.get(id) ?? id);
  const subjects = new Map<string, Subject>();
  for (const cause of causes) {
    const { code, machines = [] } = cause;
    const key = keyOf(cause);
    // A message about undelivered messages would arrive only when it is no longer true.
    if (code === 'notify-failing' || subjects.get(key)?.isExcused === false) continue;
    subjects.set(key, {
      key,
      code,
      // Chat programs make links and mentions of other characters.
      title: named(cause.title)
        .replaceAll(/[^\w .,:@*/\\'()[\]-]/g, '?')
        .slice(0, maxLength.title),
      why: named(cause.why).slice(0, maxLength.why),
      isExcused: machines.length > 0 && machines.every(isRebooting),
    });
  }
  return subjects;
}

function keyOf({ code, key, units: [unit] = [], machines: [machine] = [] }: Cause): string {
  if (machine !== undefined && lostMachineCodes.has(code)) return `machine/${machine}`;
  if (unit !== undefined && /^(unit|job)-/.test(code)) return `unit/${templateOf(unit) ?? unit}`;
  return key.replaceAll(' ', '/');
}

/** Servers choose their names themselves. With ids in their place, titles get only checked ones. */
export function withoutNames(survey: ServerSurvey): ServerSurvey {
  const servers = survey.servers.map((server) => ({
    ...server,
    name: server.machine ?? server.address,
    health: server.health && { ...server.health, hostname: server.health.machine },
  }));
  return { ...survey, servers };
}
